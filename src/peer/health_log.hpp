// HealthLog: turns the outcomes of this peer's averaging steps into the figures of PeerHealth. Its
// memory is bounded by the recent rounds. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "moshpit/health.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class HealthLog {
 public:
  // `has_company`: another trainer is connected.
  void step_ended(const StepOutcome& outcome, bool has_company);
  void checkpoint_saved(std::uint64_t step, Time now);
  void note_loss(double loss, Time now);

  // Without the name, the activity and what the network knows.
  PeerHealth health(Time now) const;

 private:
  struct LoggedRound {
    RoundTotals totals;  // of this round alone
    std::uint32_t group = 0;
    std::vector<AwaitedPeer> awaited;
    std::optional<Duration> step_matching;  // the mean of its step, if all of that was complete
  };

  RoundTotals total_;
  std::deque<LoggedRound> recent_;
  bool had_company_ = false;
  std::uint64_t steps_apart_ = 0;
  std::optional<Time> checkpoint_time_;
  std::uint64_t checkpoint_step_ = 0;
  std::optional<Cadence> cadence_;
  std::uint64_t position_ = 0;
  double loss_sum_ = 0;  // both fade with time, so that slow peers forget as soon as fast ones
  double loss_count_ = 0;
  Time loss_time_{};
};

}  // namespace moshpit
