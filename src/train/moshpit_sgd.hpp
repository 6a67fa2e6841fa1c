// MoshpitSgd: the mode moshpit_sgd. The optimizer steps after each batch, and every averaging step
// averages the state itself. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "base/assert.hpp"
#include "moshpit/trained_model.hpp"
#include "train/mode.hpp"
#include "train/slow_momentum.hpp"

namespace moshpit {

class MoshpitSgd {
 public:
  MoshpitSgd(const RunPlan& plan, TrainedModel model, std::uint64_t step);

  bool add_batch(double samples);
  Magnitude update(const LocalWork& work) const;
  bool keeps_finite_state() const { return true; }  // it shares all of it
  std::span<float> parameters() { return model_.parameters; }
  std::span<float> optimizer_state() { return model_.optimizer_state; }
  void write_change(std::span<float>) { MOSHPIT_ASSERT(false); }
  void end_step() {}
  void take_parameters(const EndedStep& step);
  void take_change(const EndedStep&) { MOSHPIT_ASSERT(false); }
  void put_back(std::span<const float>, double) {}  // it is still in the parameters
  void discard_work();
  void restart(std::uint64_t step);

  const Values& latest_mean() const { return carried_; }

 private:
  TrainedModel model_;
  std::uint64_t last_step_;
  bool replaces_;
  bool shares_means_;  // with late peers
  Values carried_;     // the mean from which the work since began
  std::optional<SlowMomentum> slow_momentum_;
};

}  // namespace moshpit
