#include "replica/holders.hpp"

#include <algorithm>
#include <chrono>

namespace moshpit {
namespace {

// A link takes up to this long to show that it has fallen silent.
constexpr Duration absence_allowed = std::chrono::seconds(15);
constexpr std::uint64_t periods_allowed = 2;
constexpr std::size_t most_given_up = 256;
// After the last common one: three are under way, and a fourth may have been called.
constexpr std::uint64_t steps_in_doubt = 4;

}  // namespace

void Holders::count_step() {
  for (auto& [peer, holder] : all_) ++holder.missed;
}

std::size_t Holders::add(const PeerId& peer, std::uint64_t attended, bool is_relayed) {
  const std::size_t before = all_.size();
  Holder& holder = all_[peer];
  while (all_.size() > before && numbers_[holder.number] && holder.number + 1 < numbers_.size())
    ++holder.number;
  numbers_.set(holder.number);
  holder = {.number = holder.number, .is_relayed = is_relayed, .attended = attended};
  return holder.number;
}

Holders::Set Holders::overdue(const Links& links, std::size_t fragments, Time now) {
  Set peers;
  for (auto& [peer, holder] : all_) {
    // Whoever closed its link before this peer lost its own line is dead.
    const bool seems_cut_off = links.silent.contains(peer) ||
                               (holder.is_linked && (holder.is_relayed || links.has_no_line));
    holder.is_linked = std::ranges::binary_search(links.linked, peer);
    holder.is_cut_off = !holder.is_linked && (holder.is_cut_off || seems_cut_off);
    if (holder.is_cut_off) holder.missed = 0;
    if (holder.missed <= 1) holder.missing_since = now;
    if (holder.missed > periods_allowed * fragments && now - holder.missing_since > absence_allowed)
      peers.set(holder.number);
  }
  return peers;
}

Holders::Set Holders::may_return() const {
  Set peers;
  for (const auto& [peer, holder] : all_)
    peers[holder.number] = holder.is_linked || holder.is_cut_off;
  return peers;
}

void Holders::keep_only(const Set& holders) {
  numbers_ = holders;
  all_.erase_if([&](const auto& one) { return !holders[one.second.number]; });
}

void Holders::give_up(const Set& peers, std::uint64_t position) {
  for (const auto& [peer, holder] : all_) {
    if (peers[holder.number] && holder.is_cut_off && given_up_.size() < most_given_up)
      given_up_.emplace(peer, position);
  }
}

// That one may have counted this peer into a group of which this peer has never heard.
bool Holders::lacks_recent_member(std::uint64_t step) const {
  return std::ranges::any_of(all_, [step](const auto& one) {
    const std::uint64_t attended = one.second.attended;
    return attended > 0 && attended < step && step <= attended + steps_in_doubt;
  });
}

std::map<PeerId, std::uint64_t> Holders::take_given_up(std::span<const PeerId> peers) {
  std::map<PeerId, std::uint64_t> taken;
  for (const PeerId& peer : peers) taken.insert(given_up_.extract(peer));
  return taken;
}

}  // namespace moshpit
