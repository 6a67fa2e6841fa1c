// Stragglers: how long a step waits for some peers' notes, contributions or results. Pure.
//
// No failure detector is needed, because giving up costs little: the work stays in the weights. So
// once half of the peers have come, the others get only a slack, and as long as the last ones have
// recently needed. Until then the fault may be this peer's own, and it waits far longer.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/flat_map.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// How long after the first half the last peer came, in recent waits of one kind.
class RecentLags {
 public:
  void wait_begins() { lags_.at(++waits_ % lags_.size()) = {}; }
  void note(Duration lag) {
    Duration& latest = lags_.at(waits_ % lags_.size());
    latest = std::max(latest, lag);
  }
  Duration longest() const { return std::ranges::max(lags_); }

 private:
  std::array<Duration, 8> lags_{std::chrono::seconds(1)};  // the first steps dial their links
  std::size_t waits_ = 0;
};

class Stragglers {
 public:
  // A dead peer's link closes sooner than this.
  static constexpr Duration usual_timeout = std::chrono::seconds(5);

  // `timeout`: without any progress, before half have come. The lags outlive it.
  Stragglers(RecentLags& lags, Time now, Duration slack, Duration timeout = usual_timeout);

  // For hundreds of peers, of which some are always dead or stalled: the last few get little time.
  // A few steps, the same ones for everybody, are exempt, so that no peer is always left out.
  void hurry_in(std::uint64_t step);
  // Peers in one's own site say nothing about the link to the others, so they do not `count`.
  void expect(std::uint32_t peer, bool counts = true);
  // Call it also for a peer that is too late, so that it gets longer next time.
  void came(std::uint32_t peer, Time now);
  void excuse(std::uint32_t peer, Time now);
  void progress(Time at) { progress_ = std::max(progress_, at); }

  bool awaits(std::uint32_t peer) const;
  // Time::min() once nobody is missing.
  Time deadline() const;
  // For the second half.
  Duration allowance() const;
  bool is_over(Time now) const { return now >= deadline(); }

 private:
  enum class State : std::uint8_t { counted, uncounted, done };

  void end(std::uint32_t peer, bool has_come, Time now);

  RecentLags* lags_;
  Time began_;
  Time progress_;
  Duration slack_;
  Duration timeout_;
  Duration usual_lag_;
  bool hurries_ = false;
  FlatMap<std::uint32_t, State> peers_;
  std::size_t missing_ = 0;
  std::size_t counted_missing_ = 0;
  std::size_t counted_here_ = 0;
  std::optional<Time> half_came_;
  Time ends_without_last_ = Time::max();
};

}  // namespace moshpit
