#include "average/census.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace moshpit {

void Census::hear(const PeerId& from, Members members) {
  const auto found = neighbours_.find(from);
  if (found == neighbours_.end()) return;
  Neighbour& neighbour = found->second;
  // A joining peer has links before it listens, so it may have missed what it was told.
  if (!neighbour.heard) neighbour.told.reset();
  neighbour.heard = std::move(members);
}

void Census::repeat() {
  if (has_too_many_links()) return;
  for (auto& [peer, neighbour] : neighbours_) neighbour.told.reset();
}

Census::Members Census::own_members() const {
  if (has_too_many_links()) return {};
  Members members{member_number(self_)};
  for (const auto& [peer, neighbour] : neighbours_) members.push_back(member_number(peer));
  return members;
}

std::vector<PeerId> Census::take_due() {
  const Members members = own_members();
  std::vector<PeerId> due;
  for (auto& [peer, neighbour] : neighbours_) {
    const bool is_of_interest = !members.empty() || neighbour.heard || neighbour.told;
    if (!is_of_interest || neighbour.told == members) continue;
    neighbour.told = members;
    due.push_back(peer);
  }
  return due;
}

std::size_t Census::peers() const {
  const std::size_t too_many = capacity_ + 1;
  if (has_too_many_links()) return too_many;
  if (!is_informed()) return 1;
  std::set<MemberNumber> all{member_number(self_)};
  for (const auto& [peer, neighbour] : neighbours_) {
    all.insert(member_number(peer));
    if (!neighbour.heard) continue;
    if (neighbour.heard->empty()) return too_many;
    all.insert(neighbour.heard->begin(), neighbour.heard->end());
  }
  return std::min(all.size(), too_many);
}

bool Census::is_informed() const {
  const auto has_spoken = [](const auto& entry) { return entry.second.heard.has_value(); };
  return neighbours_.empty() || has_too_many_links() ||
         std::ranges::any_of(neighbours_, has_spoken);
}

bool Census::is_gone(const PeerId& peer) const {
  const auto misses_it = [&peer](const auto& entry) {
    const std::optional<Members>& heard = entry.second.heard;
    return entry.first != peer && heard && !heard->empty() &&
           std::ranges::count(*heard, member_number(peer)) == 0;
  };
  return std::ranges::all_of(neighbours_, misses_it);
}

}  // namespace moshpit
