#include "train/outer_steps.hpp"

#include <algorithm>
#include <utility>

#include "base/chunks.hpp"
#include "base/fragments.hpp"
#include "base/norms.hpp"
#include "train/model_memory.hpp"

namespace moshpit {

OuterSteps::OuterSteps(const RunPlan& plan, TrainedModel model)
    : model_(std::move(model)),
      last_step_(plan.steps),
      replaces_(replaces_local_values(plan)),
      outer_(model_.parameters, plan.outer_rate, plan.outer_momentum) {}

bool OuterSteps::add_batch(double) {
  if (!has_finite_gradients(model_)) return false;
  model_.optimizer_step();
  return true;
}

Magnitude OuterSteps::update(const LocalWork& work) {
  return {distance_between(model_.parameters, outer_.anchor()),
          std::max(1.0, static_cast<double>(work.batches))};
}

Magnitude OuterSteps::update(const LocalWork& work, std::span<float> change) {
  return {outer_.change(model_.parameters, change),
          std::max(1.0, static_cast<double>(work.batches))};
}

bool OuterSteps::keeps_finite_state() const { return all_finite(model_.optimizer_state); }

void OuterSteps::write_change(std::span<float> change) { outer_.change(model_.parameters, change); }

void OuterSteps::take_parameters(const EndedStep& step) {
  const StepOutcome& outcome = step.outcome;
  // When the run is over all peers are to hold the same, so work that came too late is left out.
  const bool is_over = last_step_ > 0 && outcome.report.step > last_step_;
  const bool keeps_work = step.keeps_work && !is_over;
  if (step.all_held_it) {
    if (!keeps_work) restart(outcome.report.step);
    return;
  }
  const auto anchor = outer_.anchor_to_change();
  for_each_element(outcome, 0, anchor.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk == ChunkOutcome::kept) return;
    const float work = keeps_work ? model_.parameters[i] - anchor[i] : 0;
    anchor[i] = outcome.values[i];
    model_.parameters[i] = anchor[i] + work;
  });
}

void OuterSteps::take_change(const EndedStep& step) {
  const auto is_averaged = [](ChunkOutcome chunk) { return chunk == ChunkOutcome::averaged; };
  if (model_.device && replaces_ && std::ranges::all_of(step.outcome.chunks, is_averaged)) {
    outer_.take(step, model_.parameters, true);  // which then reads none of them
    return model_.device->blend(model_.parameters, 0);
  }
  model_.fetch(model_.parameters);
  // Without its work, the peer's parameters are the anchor, and nothing of them is to be kept.
  outer_.take(step, model_.parameters, replaces_ || !step.keeps_work);
  model_.store(model_.parameters);
}

void OuterSteps::discard_work() {
  std::ranges::copy(outer_.anchor(), model_.parameters.begin());
  std::ranges::fill(model_.optimizer_state, 0.0F);
}

void OuterSteps::restart(std::uint64_t) {
  std::ranges::copy(outer_.anchor(), model_.parameters.begin());
}

}  // namespace moshpit
