// Training: what the outcome of an averaging step does to the model and to its lineage.
#include <algorithm>

#include "base/assert.hpp"
#include "train/estimates.hpp"
#include "train/model_memory.hpp"
#include "train/training.hpp"

namespace moshpit {

// The step is over also if the caller's optimizer throws.
void Training::settle(StepOutcome outcome) {
  MOSHPIT_ASSERT(under_way_);
  if (outcome.report.rounds.empty()) return abandon();
  MOSHPIT_ASSERT(outcome.review);
  const StepUnderWay step = *under_way_;
  under_way_.reset();
  std::visit([](auto& mode) { mode.end_step(); }, mode_);
  const std::uint64_t before = std::exchange(steps_begun_, outcome.report.step);
  const bool was_newcomer = standing() == Standing::newcomer;
  const Review& review = *outcome.review;
  for (const TrainingWarning& warning : review.warnings) warnings_.add(warning);
  if (review.is_ahead) std::ranges::fill(outcome.chunks, ChunkOutcome::kept);
  apply(step, outcome);
  if (standing() == Standing::newcomer) {
    return warnings_.add(
        {"newcomer",
         "This peer does not have the run's model, so its work is dropped. It needs a "
         "peer that has the model. If all of them are gone, resume from a checkpoint."});
  }
  if (was_newcomer && plan_.attachments > 0) {
    warnings_.add({"attachments",
                   "This peer could not download the run's model and got it by averaging, so it "
                   "keeps its own "
                   "integer buffers and constants. If those are random, restart this peer."});
  }
  const bool is_common = replaced_everything(outcome) && is_shared(outcome);
  steps_lacking_ += steps_begun_ - before - 1;
  if (is_common && standing() == Standing::level) steps_lacking_ = 0;
  if (steps_lacking_ > 0) --steps_lacking_;
  if (step.what == Averaged::change) return;
  has_final_state_ = has_final_state_ || (is_common && is_closing(steps_begun_));
  const bool is_own = step.is_lone(outcome.report) && !review.is_outlier;
  if (!all_agreed_ && (replaced_everything(outcome) || is_own))
    settled_ = std::move(outcome.values);
}

void Training::apply(const StepUnderWay& step, StepOutcome& outcome) {
  const Review& review = *outcome.review;
  // The work of a newcomer began from nowhere.
  const bool keeps_work = !review.is_outlier && standing() != Standing::newcomer;
  const bool is_lone = keeps_work && step.is_lone(outcome.report);
  const EndedStep ended{outcome, snapshot_, is_lone, step.work.samples > 0, keeps_work};
  // If all members held the same, these are the values that were given, in their place.
  all_agreed_ = step.what == Averaged::state && keeps_work && batches_since_ == 0 &&
                replaced_everything(outcome) && outcome.values.data() == snapshot_.data();
  if (!keeps_work) {
    dropped_ += review.is_outlier ? 1 : 0;
    fetch_state(model_);
    discard_work();
    store_state(model_);
  } else if (step.is_in_vain(outcome)) {
    ++steps_in_vain_;
    put_back(step);
  } else if (step.takes_work) {
    steps_in_vain_ = 0;
  }
  const double of_others = step.takes_work && !replaced_nothing(outcome) ? review.samples : 0;
  lineage_.settle(review, is_lone ? step.work.samples : of_others);
  if (!review.state.empty()) take_group_state(review.state, keeps_work);
  if (step.what == Averaged::state) {
    if (!all_agreed_ || !step.repeats) take_state(ended);
  } else if (standing() != Standing::newcomer) {
    std::visit([&](auto& mode) { mode.take_change(ended); }, mode_);
    const bool stepped_together = !makes_local_steps() && !replaced_nothing(outcome);
    const bool has_settings = stepped_together && model_.optimizer_settings;
    lineage_.note_optimizer_settings(has_settings ? model_.optimizer_settings() : "");
  }
}

void Training::take_state(const EndedStep& step) {
  const auto take_estimates = [&](std::size_t begin, std::span<float> own) {
    if (step.keeps_work) return apply_to_estimates(step.outcome, begin, step.given, own);
    assign_mean(step.outcome, begin, own);
  };
  fetch_state(model_);
  std::visit([&](auto& mode) { mode.take_parameters(step); }, mode_);
  take_estimates(model_.parameters.size(), model_.statistics);
  take_estimates(model_.parameters.size() + model_.statistics.size(), shared_optimizer_state());
  store_state(model_);
  buffers_.note();
  if (has_replicas() && !replaced_nothing(step.outcome)) lineage_.note_replica(shared_parameters());
}

// It is the state before the step's change. A healthy peer keeps its buffers, which follow its
// data.
void Training::take_group_state(const Values& state, bool keeps_work) {
  StepOutcome whole;
  whole.values = state;
  whole.chunks = {ChunkOutcome::averaged};
  whole.chunk_elements = state.size();
  fetch_state(model_);
  std::visit([&](auto& mode) { mode.take_parameters({whole, state}); }, mode_);
  if (!keeps_work) assign_mean(whole, model_.parameters.size(), model_.statistics);
  assign_mean(whole, model_.parameters.size() + model_.statistics.size(), shared_optimizer_state());
  store_state(model_);
  lineage_.note_replica(shared_parameters());
}

void Training::abandon() {
  std::visit([](auto& mode) { mode.end_step(); }, mode_);
  if (under_way_ && under_way_->takes_work) put_back(*under_way_);
  under_way_.reset();
}

void Training::put_back(const StepUnderWay& step) {
  std::visit([&](auto& mode) { mode.put_back(snapshot_, step.work.samples); }, mode_);
  waiting_ += step.work;
}

// With all that the optimizer keeps to itself: one moment without the other would make the next
// step a leap.
void Training::discard_work() {
  std::visit([](auto& mode) { mode.discard_work(); }, mode_);
  std::ranges::fill(model_.own_memory, 0.0F);
  waiting_ = {};
  fresh_samples_ = 0;
  steps_in_vain_ = 0;
}

}  // namespace moshpit
