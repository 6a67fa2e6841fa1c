// StepSchedule: when a peer's next averaging step is due, and how far its run has come. Pure.
// training.hpp documents the functions that Training passes on.
#pragma once

#include <cstdint>

#include "train/run_seen.hpp"
#include "train/trained_state.hpp"

namespace moshpit {

class StepSchedule {
 public:
  using Run = RunSeen;

  explicit StepSchedule(Time now) : began_(now) {}

  void batch_ended(bool had_samples);
  // Before a step that takes the local work. If another peer has begun it, the local steps that
  // this one has missed, if more than one, make its next period longer, by at most a period.
  void period_ends(const TrainedState& state, bool others_began);
  void step_begins(Time now);
  void continue_period(std::uint64_t steps) { steps_since_ = steps; }

  bool is_due(const TrainedState& state, const Run& run) const;
  double progress(const TrainedState& state, const Run& run) const;
  static bool is_over(const TrainedState& state, const Run& run);

  std::uint64_t local_steps() const { return local_steps_; }
  std::uint64_t local_steps_given() const { return local_steps_ - batches_since_; }
  // Since the last averaging step began: batches, and those of them that had samples. The others
  // may take no time at all, and are no reason to begin a step.
  std::uint64_t batches_since() const { return batches_since_; }
  std::uint64_t steps_since() const { return steps_since_; }

 private:
  double part_of_period(const TrainedState& state, const Run& run) const;

  Time began_;  // the latest step
  std::uint64_t local_steps_ = 0;
  std::uint64_t batches_since_ = 0;
  std::uint64_t steps_since_ = 0;
  std::uint64_t steps_missed_ = 0;
};

}  // namespace moshpit
