// CostMeter: measures one peer's Costs in auto mode. They are medians, so that a failed round or a
// validation does not change the cadence. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "auto/core_waits.hpp"
#include "auto/recent_values.hpp"
#include "base/costs.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class CostMeter {
 public:
  explicit CostMeter(std::uint32_t fragments) : fragments_(fragments) {}

  // Of the training thread.
  struct Clocks {
    Time now{};
    Duration waited{0};  // for a core, so far
  };

  void local_step_ended(Time now);
  // Around the caller's own work between two exchanges.
  void training_resumed(Clocks clocks) { resumed_ = clocks; }
  void training_paused(Clocks clocks);
  // The training thread took so long for an exchange in which it handed over so many fragments.
  void exchanged(Duration took, std::size_t handed_over);
  // `computing`: the time that it took to begin and to settle a step.
  void step_ended(const StepOutcome& outcome, Duration computing);
  // Whether a member has left so recently that the others' costs may still be those with it.
  bool has_group_shrunk() const { return steps_with_old_costs_ > 0; }
  // The members whose links it has measured may have left.
  void forget_group();
  void set_packs_on_device(bool packs) { packs_on_device_ = packs; }
  // Work on such a core takes nothing from training, and only counts in the time of its step.
  void set_has_free_core(bool has) { has_free_core_ = has; }

  Costs costs() const;
  Duration local_step() const { return from_seconds(local_steps_.median()); }
  Duration longest_local_step() const { return longest_local_step_; }  // with any pause
  Duration averaging_step() const { return from_seconds(steps_.median()); }

 private:
  static constexpr std::size_t few = 5;
  static constexpr std::size_t several = 15;
  // A busy link's round trips include the run's own queues, so the least of many counts.
  static constexpr std::size_t many = 256;

  void follow_group(const RoundReport& round);

  double fragments_;
  bool packs_on_device_ = false;
  bool has_free_core_ = false;
  int steps_with_old_costs_ = 0;
  std::size_t members_ = 0;
  std::optional<Time> latest_local_step_;
  Duration longest_local_step_{0};
  Duration copied_{0};  // since copying_ last got a value
  double handed_over_ = 0;
  double delayed_ = 0;  // in the same time, the seconds that steps have lost for want of a core
  std::optional<Clocks> resumed_;
  CoreWaits core_waits_;
  RecentValues local_steps_{few};
  RecentValues copying_{few};
  RecentValues steps_{several};
  RecentValues working_{several};  // on other threads
  RecentValues computing_{several};
  RecentValues latency_{several};
  RecentValues sending_{several};
  RecentValues bytes_{several};
  RecentValues round_trips_{many};
};

}  // namespace moshpit
