#include "reduce/routes.hpp"

namespace moshpit {

Routes::Routes(std::size_t self, const Sites& sites, const std::vector<bool>& hosts,
               const Partition& partition)
    : self_(self), sites_(sites), hops_(partition.chunks(), {self}) {
  for (std::size_t member = 0; member < sites.size(); ++member) {
    if (sites[member] == member) add_site(site_of(member), hosts, partition);
  }
}

MemberSet Routes::site_of(std::size_t member) const {
  MemberSet site;
  for (std::size_t other = 0; other < sites_.size(); ++other)
    site[other] = sites_[other] == sites_[member];
  return site;
}

// A deputy has consecutive chunks, so few connections share the site's link.
void Routes::add_site(const MemberSet& site, const std::vector<bool>& hosts,
                      const Partition& partition) {
  std::vector<std::size_t> members;
  std::vector<std::size_t> deputies;
  std::size_t foreign = partition.chunks();
  for (std::size_t member = 0; member < sites_.size(); ++member) {
    if (!site[member]) continue;
    members.push_back(member);
    if (hosts[member]) deputies.push_back(member);
    foreign -= partition.slice(member).size();
  }
  std::size_t passed = 0;
  for (std::size_t chunk = 0; chunk < partition.chunks(); ++chunk) {
    const std::size_t owner = partition.owner(chunk);
    const bool is_direct = site[owner] || deputies.empty();
    const std::size_t first = is_direct ? owner : deputies[passed++ * deputies.size() / foreign];
    for (const std::size_t member : members)
      connect(chunk, member, member == first ? owner : first);
  }
}

void Routes::connect(std::size_t chunk, std::size_t child, std::size_t parent) {
  if (child == parent || (child != self_ && parent != self_)) return;
  partners_.set(child == self_ ? parent : child);
  if (child == self_) {
    hops_[chunk].parent = parent;
  } else {
    hops_[chunk].children.set(child);
  }
}

}  // namespace moshpit
