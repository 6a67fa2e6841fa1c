// OuterSteps: the mode outer (DiLoCo). The optimizer steps after each batch. What a period of these
// steps changed is averaged, and an outer optimizer steps with the mean. Pure.
#pragma once

#include <cstdint>
#include <span>

#include "moshpit/trained_model.hpp"
#include "train/mode.hpp"
#include "train/outer_optimizer.hpp"

namespace moshpit {

class OuterSteps {
 public:
  OuterSteps(const RunPlan& plan, TrainedModel model);

  bool add_batch(double samples);
  Magnitude update(const LocalWork& work);
  // The same, in one pass with write_change().
  Magnitude update(const LocalWork& work, std::span<float> change);
  bool keeps_finite_state() const;
  std::span<float> parameters() { return outer_.anchor_to_change(); }
  std::span<float> optimizer_state() { return outer_.velocity_to_change(); }
  void write_change(std::span<float> change);
  void end_step() {}
  void take_parameters(const EndedStep& step);
  void take_change(const EndedStep& step);
  void put_back(std::span<const float>, double) {}  // it is still in the parameters
  void discard_work();
  void restart(std::uint64_t step);

  const OuterOptimizer& outer() const { return outer_; }

 private:
  TrainedModel model_;
  std::uint64_t last_step_;
  bool replaces_;
  OuterOptimizer outer_;
};

}  // namespace moshpit
