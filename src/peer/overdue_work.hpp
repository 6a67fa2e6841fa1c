// OverdueWork: notices that a peer's work has stopped reaching the run's model, and takes it out of
// the figures that the peer publishes. A Trainer cannot do that, because it may be blocked. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "moshpit/health.hpp"

namespace moshpit {

class OverdueWork {
 public:
  explicit OverdueWork(std::uint32_t fragments) : fragments_(fragments) {}

  // Work on one fragment has reached the model. `use` is the Trainer's latest.
  void arrived(const TimeUse& use, Time now);
  // No work was to be expected until now, as in a pause.
  void excuse(const TimeUse& use, Time now);
  // Three times the longest recent period, and at least 10 s.
  Duration longest_usual_wait() const;
  // If the work is overdue, all time since its last arrival counts as waiting.
  void correct(PeerHealth& health, Time now) const;

 private:
  std::uint32_t fragments_;
  std::deque<Duration> gaps_;  // between the arrivals of the latest periods
  bool was_excused_ = false;   // so the time until the next arrival is no whole gap
  std::optional<Time> expected_since_;
  TimeUse use_then_;
};

}  // namespace moshpit
