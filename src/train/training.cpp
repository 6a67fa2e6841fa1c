#include "train/training.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "train/model_memory.hpp"
#include "train/step_builder.hpp"
#include "train/step_effect.hpp"

namespace moshpit {

Training::Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
                   Time now)
    : state_(std::move(plan), std::move(model), steps_begun, standing), schedule_(now) {}

void Training::add_batch(double samples, Time now) {
  schedule_.batch_ended(samples != 0);
  samples_.batch_ended(samples, now);
  if (samples_.has_reached(plan().samples)) end_run();
  state_.add_batch(samples);
}

void Training::weights_edited() {
  for (Fragment& fragment : state_.fragments()) fragment.lineage.forget_usual_norms();
}

double Training::progress(const Run& run) const {
  if (plan().samples == 0) return schedule_.progress(state_, run);
  return is_over(run) ? 1 : std::min(1.0, samples_.value() / static_cast<double>(plan().samples));
}

bool Training::is_due(const Run& run) const {
  if (is_under_way() || is_over(run)) return false;
  return wants_end_ || schedule_.is_due(state_, run);
}

bool Training::is_over(const Run& run) const {
  return (is_ended_ && !is_under_way()) || StepSchedule::is_over(state_, run);
}

void Training::settle(StepOutcome outcome) {
  const StepUnderWay& step = state_.under_way().front();
  const bool counts =
      step.takes_work && fragment_at(plan(), step.number) == 0 && !outcome.report.rounds.empty();
  const bool has_others = counts && is_shared(outcome);
  const std::shared_ptr<const Review> review = outcome.review;
  if (!outcome.report.rounds.empty() && review->provenance.ends_run) {
    wants_end_ = true;
    is_ended_ = is_ended_ || is_shared(outcome) || step.is_lone(outcome.report);
  }
  StepSettler(state_, schedule_, remains_).settle(std::move(outcome));
  if (counts) samples_.turn_ended(*review, state_.fragments()[0].lineage.work(), has_others);
}

void Training::settle_batches() {
  prefetch_state(state_.model(), false);  // for the step that will probably follow
  state_.settle_batches();
}

StepRequest Training::begin(const Run& run) {
  MOSHPIT_ASSERT(!is_under_way());
  StepUnderWay step;
  step.number = std::max(latest_step() + 1, run.newest_step);
  step.what = averaged_at(plan(), step.number);
  step.takes_work = step.what == Averaged::change || !has_replicas(plan());
  if (step.takes_work && fragment_at(plan(), step.number) == 0) samples_.turn_begins(run.now);
  step.ends_run = wants_end_;
  // To the run's last step all are called before anybody begins it.
  step.others_began = run.newest_step > latest_step() && step.number != plan().steps;
  if (step.takes_work && makes_local_steps(plan()))
    schedule_.period_ends(state_, step.others_began);
  StepRequest request = StepBuilder(state_, remains_.snapshot).begin(std::move(step));
  schedule_.step_begins(run.now);
  return request;
}

// Moshpit SGD hands over its last work with the first closing steps, the others before those.
std::optional<StepRequest> Training::begin_closing(Run run) {
  if (steps_begun() >= last_closing_step(plan())) return std::nullopt;
  // Nobody makes the steps between, so this peer does not lack them.
  if (is_ended_) state_.set_steps_begun(std::max(steps_begun(), plan().steps - 1));
  const std::uint64_t first_closing = plan().steps + plan().fragments;
  // A peer that begins the closing and lacks no work has the run's model, even if nobody else
  // comes. The others have to meet somebody.
  if (std::max(steps_begun(), run.newest_step) < first_closing) {
    const std::uint64_t last_work = (has_replicas(plan()) ? first_closing : plan().steps) - 1;
    for (Fragment& fragment : state_.fragments()) {
      fragment.has_final_state = steps_begun() >= last_work && fragment.steps_lacking == 0 &&
                                 standing() != Standing::newcomer;
    }
  }
  run.newest_step = std::max(run.newest_step, has_replicas(plan()) ? plan().steps : first_closing);
  StepRequest request = begin(run);
  request.unhurried = true;
  request.content = checksum(std::as_bytes(std::span(request.values)));
  return request;
}

void Training::continue_period(const PartialPeriod& period, std::span<const float> parameters) {
  schedule_.continue_period(period.steps);
  state_.continue_period(period, parameters);
}

void Training::take_up(const RunState& downloaded) {
  load_state(std::span(downloaded.values).first(plan().elements), downloaded.step, Standing::level,
             downloaded.work);
  if (downloaded.work_by_fragment.size() != plan().fragments) return;
  for (Fragment& fragment : state_.fragments()) {
    fragment.lineage.restart(Standing::level, downloaded.work_by_fragment[fragment.index]);
  }
}

RunState Training::run_state(std::uint64_t step, std::vector<Values> parts) const {
  RunState state{step, {}, work(), std::move(parts)};
  for (const Fragment& one : state_.fragments())
    state.work_by_fragment.push_back(one.lineage.work());
  return state;
}

}  // namespace moshpit
