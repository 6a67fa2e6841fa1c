// Census: how many peers are alive, as long as they fit into one group. Pure.
//
// A peer's own links do not tell: an outbound-only peer of a large run may have a single one. So
// each peer tells its neighbours whom it is linked to, and counts everybody within two hops. A peer
// with more links than a group has places says only that, and only to neighbours that have spoken.
// A large run therefore sends nothing.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "moshpit/ids.hpp"
#include "wire/shape.hpp"

namespace moshpit {

class Census {
 public:
  // A peer and its neighbours. Empty if they are more than a group has places.
  using Members = std::vector<MemberNumber>;

  // `capacity`: the places of a group.
  Census(const PeerId& self, std::size_t capacity) : self_(self), capacity_(capacity) {}

  // A link has opened. If it replaces another one, a message may have been lost.
  void linked(const PeerId& peer);
  void unlinked(const PeerId& peer);
  void hear(const PeerId& from, Members members);
  // Makes the latest message due again.
  void repeat();

  Members own_members() const;
  // The neighbours that own_members() must be sent to now.
  std::vector<PeerId> take_due();

  // The live peers, this one included, or capacity + 1 if there are more. 1 until is_informed().
  std::size_t peers() const;
  // False while a neighbour's answer is needed for the count.
  bool is_informed() const;
  // Whether all neighbours have told whom they are linked to, and none of them is to this peer.
  bool is_gone(const PeerId& peer) const;

 private:
  struct Neighbour {
    std::optional<Members> heard;
    std::optional<Members> told;
  };
  bool has_too_many_links() const { return neighbours_.size() >= capacity_; }
  void count(const Members& members);
  void discount(const Members& members);

  PeerId self_;
  std::size_t capacity_;
  std::map<PeerId, Neighbour> neighbours_;
  // How often each peer occurs as this one, as a neighbour, or in what a neighbour has said.
  std::map<MemberNumber, std::size_t> mentions_{{member_number(self_), 1}};
  std::size_t spoken_ = 0;   // neighbours that have been heard
  std::size_t crowded_ = 0;  // those of them that have too many links
};

}  // namespace moshpit
