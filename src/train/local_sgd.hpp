// LocalSgd: the mode moshpit_sgd. The optimizer steps after each batch, and every averaging step
// averages the state itself. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/assert.hpp"
#include "moshpit/trained_model.hpp"
#include "train/mode.hpp"
#include "train/slow_momentum.hpp"

namespace moshpit {

class LocalSgd {
 public:
  LocalSgd(const RunPlan& plan, TrainedModel model, std::uint64_t step);

  bool add_batch(double samples);
  bool is_due(const Period& period) const { return period.local_steps_are_made; }
  std::span<float> parameters() { return model_.parameters; }
  std::span<float> optimizer_state() { return model_.optimizer_state; }
  void write_change(std::span<float>) { MOSHPIT_ASSERT(false); }
  void end_step() {}
  void take_parameters(const EndedStep& step);
  void take_change(const EndedStep&) { MOSHPIT_ASSERT(false); }
  void put_back(std::span<const float>, double) {}  // it is still in the parameters
  void discard_work();
  void restart(std::uint64_t step);

  std::span<const float> sound_parameters() const { return own_.empty() ? carried_ : own_; }
  void carry_what_was_done_alone();

 private:
  TrainedModel model_;
  std::uint64_t last_step_;
  std::vector<float> carried_;  // the mean from which the work since began
  std::optional<SlowMomentum> slow_momentum_;
  std::vector<float> own_;  // what the latest step was given, if it changed nothing
  bool went_back_ = false;  // after it diverged, and has learnt nothing since
};

}  // namespace moshpit
