#include "average/census.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {

void Census::linked(const PeerId& peer) {
  const auto [entry, is_new] = neighbours_.try_emplace(peer);
  entry->second.told.reset();
  if (is_new) count({member_number(peer)});
}

void Census::unlinked(const PeerId& peer) {
  const auto entry = neighbours_.extract(peer);
  if (entry.empty()) return;
  discount({member_number(peer)});
  const std::optional<Members>& heard = entry.mapped().heard;
  if (!heard) return;
  --spoken_;
  if (heard->empty()) --crowded_;
  discount(*heard);
}

void Census::hear(const PeerId& from, Members members) {
  const auto found = neighbours_.find(from);
  if (found == neighbours_.end()) return;
  Neighbour& neighbour = found->second;
  // A joining peer has links before it listens, so it may have missed what it was told.
  if (!neighbour.heard) {
    neighbour.told.reset();
    ++spoken_;
  } else if (neighbour.heard->empty()) {
    --crowded_;
  }
  if (members.empty()) ++crowded_;
  count(members);  // first, so that the peers in both lists keep their entries
  if (neighbour.heard) discount(*neighbour.heard);
  neighbour.heard = std::move(members);
}

void Census::count(const Members& members) {
  for (const MemberNumber member : members) ++mentions_[member];
}

void Census::discount(const Members& members) {
  for (const MemberNumber member : members) {
    if (--mentions_[member] == 0) mentions_.erase(member);
  }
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
  if (has_too_many_links() || crowded_ > 0) return too_many;
  return is_informed() ? std::min(mentions_.size(), too_many) : 1;
}

bool Census::is_informed() const {
  return neighbours_.empty() || has_too_many_links() || spoken_ > 0;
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
