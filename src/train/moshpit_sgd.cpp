#include "train/moshpit_sgd.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/chunks.hpp"
#include "base/fragments.hpp"
#include "base/norms.hpp"
#include "train/model_memory.hpp"
#include "train/step_effect.hpp"
#include "train/unshared.hpp"

namespace moshpit {

MoshpitSgd::MoshpitSgd(const RunPlan& plan, TrainedModel model, std::uint64_t step)
    : model_(std::move(model)),
      last_step_(plan.steps),
      replaces_(replaces_local_values(plan)),
      shares_means_(plan.fragments > 1 && plan.slow_momentum == 0) {
  if (plan.slow_momentum > 0) slow_momentum_.emplace(plan.slow_momentum, plan.fragments);
  restart(step);
}

bool MoshpitSgd::add_batch(double) {
  if (!has_finite_gradients(model_)) return false;
  model_.optimizer_step();
  return true;
}

Magnitude MoshpitSgd::update(const LocalWork& work) const {
  return {distance_between(model_.parameters, carried_),
          std::max(1.0, static_cast<double>(work.batches))};
}

void MoshpitSgd::take_parameters(const EndedStep& step) {
  const StepOutcome& outcome = step.outcome;
  const auto given = step.given.first(carried_.size());
  const std::span<float> carried = unshared(carried_);
  if (replaces_) {
    for_each_element(outcome, 0, given.size(), [&](std::size_t i, ChunkOutcome chunk) {
      if (chunk == ChunkOutcome::averaged) model_.parameters[i] = given[i];
    });
  }
  if (step.keeps_work) {
    apply_outcome(outcome, given, carried, model_.parameters);
    // A mean of others that comes next lacks only the work since.
    if (step.is_lone) std::ranges::copy(given, carried.begin());
    const bool is_closing = last_step_ > 0 && outcome.report.step >= last_step_;
    if (slow_momentum_ && !is_closing) {
      slow_momentum_->settle(outcome, step.is_lone, carried, model_.parameters);
    }
  } else {
    assign_mean(outcome, 0, model_.parameters);
    assign_mean(outcome, 0, carried);
    if (slow_momentum_) slow_momentum_->begin(model_.parameters, outcome.report.step);
  }
  const bool is_the_result = step.is_lone || replaced_everything(outcome);
  if (shares_means_ && is_the_result) carried_ = outcome.values.part(0, carried.size());
}

void MoshpitSgd::discard_work() {
  std::ranges::copy(carried_, model_.parameters.begin());
  std::ranges::fill(model_.optimizer_state, 0.0F);
}

void MoshpitSgd::restart(std::uint64_t step) {
  carried_ = {};  // before its successor takes memory
  carried_ = std::vector<float>(model_.parameters.begin(), model_.parameters.end());
  if (slow_momentum_) slow_momentum_->begin(model_.parameters, step);
}

}  // namespace moshpit
