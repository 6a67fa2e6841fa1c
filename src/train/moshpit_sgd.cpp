#include "train/moshpit_sgd.hpp"

#include <algorithm>
#include <utility>

#include "base/norms.hpp"
#include "train/model_memory.hpp"
#include "train/step_effect.hpp"

namespace moshpit {

MoshpitSgd::MoshpitSgd(const RunPlan& plan, TrainedModel model, std::uint64_t step)
    : model_(std::move(model)), last_step_(plan.steps) {
  if (plan.slow_momentum > 0) slow_momentum_.emplace(plan.slow_momentum);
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
  if (step.keeps_work) {
    apply_outcome(outcome, given, carried_, model_.parameters);
    // A mean of others that comes next lacks only the work since.
    if (step.is_lone) std::ranges::copy(given, carried_.begin());
    const bool is_closing = last_step_ > 0 && outcome.report.step >= last_step_;
    if (slow_momentum_ && !is_closing) {
      slow_momentum_->settle(outcome, step.is_lone, carried_, model_.parameters);
    }
  } else {
    assign_mean(outcome, 0, model_.parameters);
    assign_mean(outcome, 0, carried_);
    if (slow_momentum_) slow_momentum_->begin(model_.parameters, outcome.report.step);
  }
}

void MoshpitSgd::discard_work() {
  std::ranges::copy(carried_, model_.parameters.begin());
  std::ranges::fill(model_.optimizer_state, 0.0F);
}

void MoshpitSgd::restart(std::uint64_t step) {
  carried_.assign(model_.parameters.begin(), model_.parameters.end());
  if (slow_momentum_) slow_momentum_->begin(model_.parameters, step);
}

}  // namespace moshpit
