// StepSettler: applies the outcome of the oldest step under way to the model and its lineage. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "train/step_schedule.hpp"
#include "train/trained_state.hpp"

namespace moshpit {

// What one step leaves for later ones.
struct StepRemains {
  Values snapshot;                // what it was given
  std::optional<Values> settled;  // Training::take_settled()
};

class StepSettler {
 public:
  StepSettler(TrainedState& state, const StepSchedule& schedule, StepRemains& remains)
      : state_(state), plan_(state.plan()), schedule_(schedule), remains_(remains) {}

  // As those of Training.
  void settle(StepOutcome outcome);
  void abandon();

 private:
  StepUnderWay end_oldest_step();
  void apply(const StepUnderWay& step, StepOutcome& outcome);
  void count_lacking(const StepUnderWay& step, std::uint64_t before, bool is_common);
  void keep_settled(const StepUnderWay& step, StepOutcome& outcome);
  void warn_if_late(const StepUnderWay& step);
  void take_state(Fragment& fragment, const EndedStep& step);
  void take_buffers(const StepUnderWay& step, const Review& review, bool keeps_work);
  void put_back(const StepUnderWay& step);

  TrainedState& state_;
  const RunPlan& plan_;
  const StepSchedule& schedule_;
  StepRemains& remains_;
};

}  // namespace moshpit
