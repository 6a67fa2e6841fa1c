// Routes: the way of each chunk between a member and the chunk's owner, in a group with sites.
// Pure; every member computes the same.
//
// In each other site, one member is the chunk's deputy. It sends the owner the mean of its site's
// contributions, and passes the result on to its site. So a chunk crosses a site's link once in
// each direction, however many machines the site has. All hosts of a site are deputies for equal
// parts of the vector. The members of a site without a host exchange with the owner directly.
#pragma once

#include <cstddef>
#include <vector>

#include "moshpit/report.hpp"
#include "reduce/partition.hpp"

namespace moshpit {

class Routes {
 public:
  // `hosts[i]`: whether others can connect to member i. Requires: one site for each member.
  Routes(std::size_t self, const Sites& sites, const std::vector<bool>& hosts,
         const Partition& partition);

  // Who gets this member's contribution, and sends it the result. An owner is its own parent.
  std::size_t parent(std::size_t chunk) const { return hops_[chunk].parent; }
  // The other members whose parent this one is.
  const MemberSet& children(std::size_t chunk) const { return hops_[chunk].children; }
  bool is_deputy(std::size_t chunk) const {
    return parent(chunk) != self_ && children(chunk).any();
  }
  // The parents and children of all chunks.
  const MemberSet& partners() const { return partners_; }
  MemberSet site_of(std::size_t member) const;

 private:
  struct Hop {
    std::size_t parent = 0;
    MemberSet children{};
  };

  void add_site(const MemberSet& site, const std::vector<bool>& hosts, const Partition& partition);
  void connect(std::size_t chunk, std::size_t child, std::size_t parent);

  std::size_t self_;
  Sites sites_;
  std::vector<Hop> hops_;  // by chunk
  MemberSet partners_;
};

}  // namespace moshpit
