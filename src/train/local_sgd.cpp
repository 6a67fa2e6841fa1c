#include "train/local_sgd.hpp"

#include <algorithm>
#include <utility>

#include "train/model_memory.hpp"
#include "train/step_effect.hpp"

namespace moshpit {

LocalSgd::LocalSgd(const RunPlan& plan, TrainedModel model, std::uint64_t step)
    : model_(std::move(model)), last_step_(plan.steps) {
  if (plan.slow_momentum > 0) slow_momentum_.emplace(plan.slow_momentum);
  restart(step);
}

bool LocalSgd::add_batch(double) {
  if (!has_finite_gradients(model_)) return false;
  model_.optimizer_step();
  went_back_ = false;
  return true;
}

void LocalSgd::take_parameters(const EndedStep& step) {
  const StepOutcome& outcome = step.outcome;
  const auto given = step.given.first(carried_.size());
  if (step.keeps_work) {
    apply_outcome(outcome, given, carried_, model_.parameters);
    const bool is_closing = last_step_ > 0 && outcome.report.step >= last_step_;
    if (slow_momentum_ && !is_closing && !went_back_) {
      slow_momentum_->settle(outcome, step.is_lone, carried_, model_.parameters);
    }
  } else {
    assign_mean(outcome, 0, model_.parameters);
    assign_mean(outcome, 0, carried_);
    if (slow_momentum_) slow_momentum_->begin(model_.parameters, outcome.report.step);
  }
  own_.clear();
  if (replaced_nothing(outcome) && !went_back_) own_.assign(given.begin(), given.end());
}

void LocalSgd::carry_what_was_done_alone() {
  if (!own_.empty() && !went_back_) carried_ = own_;
}

void LocalSgd::discard_work() {
  std::ranges::copy(sound_parameters(), model_.parameters.begin());
  std::ranges::fill(model_.optimizer_state, 0.0F);
  went_back_ = true;
}

void LocalSgd::restart(std::uint64_t step) {
  carried_.assign(model_.parameters.begin(), model_.parameters.end());
  own_.clear();
  if (slow_momentum_) slow_momentum_->begin(model_.parameters, step);
}

}  // namespace moshpit
