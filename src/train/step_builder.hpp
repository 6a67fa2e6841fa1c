// StepBuilder: inspects a fragment, and makes the request of its averaging step. Pure.
#pragma once

#include <optional>

#include "train/trained_state.hpp"

namespace moshpit {

class StepBuilder {
 public:
  // `snapshot`: what the latest step that has ended was given. Its memory is used again.
  StepBuilder(TrainedState& state, Values& snapshot)
      : state_(state), plan_(state.plan()), snapshot_(snapshot) {}

  // The step is under way from now on, with the fragment's work.
  StepRequest begin(StepUnderWay step);

 private:
  void measure_first_updates();
  Magnitude measure_update(StepUnderWay& step);
  Magnitude update_of_model(StepUnderWay& step);
  std::optional<Provenance> measure(StepUnderWay& step);
  Provenance inspect(StepUnderWay& step);
  Submission submit(StepUnderWay& step);
  double weight_of(const StepUnderWay& step);
  Values contribution(const StepUnderWay& step);

  TrainedState& state_;
  const RunPlan& plan_;
  Values& snapshot_;
};

}  // namespace moshpit
