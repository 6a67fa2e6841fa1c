// LateRounds: the rounds in which some group of the grid is said to be waiting for a member. Pure.
//
// The members of such a group have no key for the next round yet, so nobody expects them there.
// Unless incomplete groups of later rounds wait, they go on without those peers for good.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>

#include "wire/match_messages.hpp"

namespace moshpit {

class LateRounds {
 public:
  // True if this is news, which others should hear too. A copy that has gone round is none, because
  // each report of a round asks for a longer wait than the one before.
  bool hear(const RoundLate& late, Time now) {
    Entry& entry = rounds_[late.time];
    if (4 * late.wait <= 5 * entry.wait) return false;
    entry = {late.wait, now + late.wait};
    if (rounds_.size() > remembered) rounds_.erase(rounds_.begin());
    return rounds_.contains(late.time);
  }

  // Groups that are late in one round share its reports, so that no pause comes between two.
  Time reported_until(RoundTime time) const { return entry_of(time).until; }
  Duration next_wait(RoundTime time) const { return entry_of(time).wait * 4 / 3; }

  // Until then an incomplete group of this round waits.
  Time hold_for(RoundTime time) const {
    Time until{};
    for (const auto& [late, entry] : rounds_) {
      if (late < time) until = std::max(until, entry.until);
    }
    return until;
  }

 private:
  struct Entry {
    Duration wait{0};
    Time until{};
  };
  static constexpr std::size_t remembered = 8;

  Entry entry_of(RoundTime time) const {
    return rounds_.contains(time) ? rounds_.at(time) : Entry();
  }

  std::map<RoundTime, Entry> rounds_;
};

}  // namespace moshpit
