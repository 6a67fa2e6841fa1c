#include "train/step_settler.hpp"

#include <algorithm>
#include <fmt/format.h>

#include "base/assert.hpp"
#include "train/estimates.hpp"
#include "train/model_memory.hpp"

namespace moshpit {
namespace {

// A few local steps do no harm, however short the period is.
constexpr std::uint64_t harmless_lateness = 4;

Values overwritten(const Values& values, std::size_t first, const Values& part) {
  return Values::written(values.size(), {}, [&](std::span<float> out) {
    std::ranges::copy(values, out.begin());
    std::ranges::copy(part, out.subspan(first).begin());
  });
}

// It is the state before the step's change. A healthy peer keeps its buffers, which follow its
// data.
void take_group_state(Fragment& fragment, const Values& state, bool keeps_work) {
  const StepOutcome whole = all_averaged(state);
  fetch_state(fragment.model);
  std::visit([&](auto& mode) { mode.take_parameters({whole, state}); }, fragment.mode);
  const auto [parameters, buffers, optimizer_state] = state_to_change(fragment);
  if (!keeps_work) assign_mean(whole, parameters.size(), buffers);
  assign_mean(whole, parameters.size() + buffers.size(), optimizer_state);
  store_state(fragment.model);
  fragment.lineage.note_replica(parameters);
}

}  // namespace

StepUnderWay StepSettler::end_oldest_step() {
  StepUnderWay step = std::move(state_.under_way().front());
  state_.under_way().pop_front();
  remains_.snapshot = std::move(step.given);
  return step;
}

// The step is over also if the caller's optimizer throws.
void StepSettler::settle(StepOutcome outcome) {
  MOSHPIT_ASSERT(state_.is_under_way());
  if (outcome.report.rounds.empty()) return abandon();
  MOSHPIT_ASSERT(outcome.review);
  const StepUnderWay step = end_oldest_step();
  Fragment& fragment = state_.fragment_of(step);
  std::visit([](auto& mode) { mode.end_step(); }, fragment.mode);
  const std::uint64_t before = state_.steps_begun();
  state_.set_steps_begun(outcome.report.step);
  const bool was_newcomer = state_.standing() == Lineage::Standing::newcomer;
  const Review& review = *outcome.review;
  for (const TrainingWarning& warning : review.warnings) state_.warn(warning);
  if (review.is_ahead) std::ranges::fill(outcome.chunks, ChunkOutcome::kept);
  if (step.what == Averaged::state && !review.buffers.empty()) {
    outcome.values = overwritten(outcome.values, fragment.ranges[0].size(), review.buffers);
  }
  apply(step, outcome);
  // Its memory would serve the next step only if that is of the same kind.
  if (averaged_at(plan_, state_.steps_begun() + 1) != step.what) remains_.snapshot = {};
  if (fragment.lineage.standing() == Lineage::Standing::newcomer) {
    return state_.warn(newcomer_warning());
  }
  if (was_newcomer && state_.standing() != Lineage::Standing::newcomer && plan_.attachments > 0) {
    state_.warn(attachments_warning());
  }
  const bool is_common = replaced_everything(outcome) && is_shared(outcome);
  count_lacking(step, before, is_common);
  if (is_common && step.takes_work) warn_if_late(step);
  if (step.what == Averaged::change) return;
  if (is_common && is_closing(plan_, state_.steps_begun())) fragment.has_final_state = true;
  keep_settled(step, outcome);
}

void StepSettler::count_lacking(const StepUnderWay& step, std::uint64_t before, bool is_common) {
  for (Fragment& one : state_.fragments()) {
    one.steps_lacking +=
        turns_of(plan_, one.index, state_.steps_begun() - 1) - turns_of(plan_, one.index, before);
  }
  Fragment& fragment = state_.fragment_of(step);
  if (is_common && fragment.lineage.standing() == Lineage::Standing::level)
    fragment.steps_lacking = 0;
  if (fragment.steps_lacking > 0) --fragment.steps_lacking;
}

void StepSettler::warn_if_late(const StepUnderWay& step) {
  const std::uint64_t period = plan_.period_time > Duration{0} ? step.work.batches : plan_.period;
  if (!makes_local_steps(plan_) ||
      schedule_.steps_since() <= std::max(period / 2, harmless_lateness))
    return;
  state_.warn({"late", fmt::format("An average arrived {} local steps late, in a period of {}. "
                                   "Such late averages can cancel all that the other peers "
                                   "contribute: set overlap to a quarter of the period or less, "
                                   "or use fragments, a longer period or a smaller codec.",
                                   schedule_.steps_since(), period)});
}

// Keeps the result of a step of the state for late peers.
void StepSettler::keep_settled(const StepUnderWay& step, StepOutcome& outcome) {
  Fragment& fragment = state_.fragment_of(step);
  const bool is_own = step.is_lone(outcome.report) && !outcome.review->is_outlier;
  const bool is_settled = replaced_everything(outcome) || is_own;
  if (state_.fragments().size() == 1) {
    if (!fragment.all_agreed && is_settled) remains_.settled = std::move(outcome.values);
    return;
  }
  if (fragment.all_agreed && step.repeats) return;
  fragment.offered = {};
  fragment.mean = {};
  if (!is_settled || has_replicas(plan_)) return;
  fragment.mean = outcome.values;
  std::size_t first = 0;
  for (std::size_t i = 0; i < fragment.ranges.size(); ++i) {
    fragment.offered[i] = outcome.values.part(first, fragment.ranges[i].size());
    first += fragment.ranges[i].size();
  }
}

void StepSettler::apply(const StepUnderWay& step, StepOutcome& outcome) {
  Fragment& fragment = state_.fragment_of(step);
  Lineage& lineage = fragment.lineage;
  const Review& review = *outcome.review;
  // The work of a newcomer began from nowhere.
  const bool keeps_work = !review.is_outlier && !step.was_discarded &&
                          lineage.standing() != Lineage::Standing::newcomer;
  const bool is_lone = keeps_work && step.is_lone(outcome.report);
  // If all members held the same, these are the values that were given, in their place.
  fragment.all_agreed = step.what == Averaged::state && !is_check(plan_, step.number) &&
                        keeps_work && schedule_.batches_since() == 0 &&
                        replaced_everything(outcome) &&
                        outcome.values.data() == remains_.snapshot.data();
  const EndedStep ended{outcome,    remains_.snapshot,
                        is_lone,    step.work.samples > 0,
                        keeps_work, fragment.all_agreed && review.state.empty()};
  if (!keeps_work) {
    if (!step.was_discarded) state_.discard_work(review.is_outlier, step.work);
  } else if (step.is_in_vain(outcome)) {
    ++fragment.steps_in_vain;
    put_back(step);
  } else if (step.takes_work) {
    fragment.steps_in_vain = 0;
  }
  const double of_others = step.takes_work && !replaced_nothing(outcome) ? review.samples : 0;
  lineage.settle(review, is_lone ? step.work.samples : of_others);
  if (!review.state.empty()) take_group_state(fragment, review.state, keeps_work);
  if (step.what == Averaged::state) {
    if (!fragment.all_agreed || !step.repeats) take_state(fragment, ended);
  } else if (lineage.standing() != Lineage::Standing::newcomer) {
    if (!step.buffers.empty()) take_buffers(step, review, keeps_work);
    std::visit([&](auto& mode) { mode.take_change(ended); }, fragment.mode);
    const bool stepped_together = !makes_local_steps(plan_) && !replaced_nothing(outcome);
    const bool has_settings = stepped_together && state_.model().optimizer_settings;
    lineage.note_optimizer_settings(has_settings ? state_.model().optimizer_settings() : "");
  }
}

void StepSettler::take_state(Fragment& fragment, const EndedStep& step) {
  const auto take_estimates = [&](std::size_t begin, std::span<float> own) {
    if (step.keeps_work) return apply_to_estimates(step.outcome, begin, step.given, own);
    assign_mean(step.outcome, begin, own);
  };
  fetch_state(fragment.model);
  std::visit([&](auto& mode) { mode.take_parameters(step); }, fragment.mode);
  if (!step.all_held_it) {  // otherwise what late peers share would be copied for nothing
    const auto [parameters, buffers, optimizer_state] = state_to_change(fragment);
    take_estimates(parameters.size(), buffers);
    take_estimates(parameters.size() + buffers.size(), optimizer_state);
  }
  store_state(fragment.model);
  if (!fragment.model.statistics.empty()) state_.note_buffers();
  if (has_replicas(plan_) && !replaced_nothing(step.outcome)) {
    fragment.lineage.note_replica(state_of(fragment)[0]);
  }
}

// Of a check beside a change.
void StepSettler::take_buffers(const StepUnderWay& step, const Review& review, bool keeps_work) {
  Fragment& fragment = state_.fragment_of(step);
  const std::span<float> own = fragment.model.statistics;
  Values& mean = fragment.offered[1] = review.buffers;
  if (!review.state.empty()) {
    mean = review.state.part(fragment.ranges[0].size(), own.size()).copied();
  }
  if (mean.empty()) return;
  state_.model().fetch(own);
  if (keeps_work) {
    apply_to_estimates(all_averaged(mean), 0, step.buffers, own);
  } else {
    std::ranges::copy(mean, own.begin());
  }
  state_.model().store(own);
  state_.note_buffers();
}

void StepSettler::abandon() {
  for (Fragment& one : state_.fragments())
    std::visit([](auto& mode) { mode.end_step(); }, one.mode);
  if (!state_.is_under_way()) return;
  const StepUnderWay step = end_oldest_step();
  if (step.takes_work && !step.was_discarded) put_back(step);
}

void StepSettler::put_back(const StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
  std::visit([&](auto& mode) { mode.put_back(remains_.snapshot, step.work.samples); },
             fragment.mode);
  fragment.waiting += step.work;
}

}  // namespace moshpit
