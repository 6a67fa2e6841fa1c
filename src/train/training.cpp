// Training: batches, and when and with what a step begins. training_settle.cpp applies its outcome.
#include "train/training.hpp"

#include <algorithm>
#include <cmath>
#include <memory>

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/norms.hpp"
#include "codec/finite.hpp"
#include "train/model_memory.hpp"

namespace moshpit {
namespace {

// On a full grid the first is exact, and in the others nothing travels, but for what a lossy codec
// makes of groups in several dimensions. With holes each shrinks the spread
// (docs/results/averaging.md: by (r-1)/(N-1) a round at best), and eight bring it below 1e-3 of
// what it was.
constexpr std::uint64_t closing_steps = 8;

// Added to the samples behind averaged parameters, so that a step in which nobody had time to work
// still averages.
constexpr double least_weight = 1;
// Work that no step has taken in adds up for so many steps. Beyond that it would outweigh
// everybody.
constexpr double steps_that_add_up = 8;

void zero_unless_finite(std::span<float> values) {
  if (!all_finite(values)) std::ranges::fill(values, 0.0f);
}

// The steps up to this one that take in work.
double steps_of_work(const RunPlan& plan, std::uint64_t step) {
  const std::uint64_t of_the_state = plan.changes > 0 ? step / plan.state_every : 0;
  return static_cast<double>(step - of_the_state);
}

}  // namespace

Training::AnyMode Training::mode_of(const RunPlan& plan, const TrainedModel& model,
                                    std::uint64_t step) {
  static_assert(Mode<MoshpitSgd> && Mode<CollectiveBatch> && Mode<OuterSteps>);
  fetch_state(model);
  if (plan.mode == TrainingMode::collective) return CollectiveBatch(plan, model);
  if (plan.mode == TrainingMode::outer) return OuterSteps(plan, model);
  return MoshpitSgd(plan, model, step);
}

Training::Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
                   Time now)
    : plan_(std::move(plan)),
      model_(std::move(model)),
      mode_(mode_of(plan_, model_, steps_begun)),
      buffers_(model_.statistics),
      steps_begun_(steps_begun),
      began_(now) {
  MOSHPIT_ASSERT(model_.gradients.size() == model_.parameters.size());
  MOSHPIT_ASSERT(model_.parameters.size() + model_.statistics.size() +
                     shared_optimizer_state().size() ==
                 plan_.elements);
  lineage_.restart(standing, 0);
  if (has_replicas()) lineage_.note_replica(shared_parameters());
}

void Training::add_batch(double samples) {
  all_agreed_ = false;
  ++local_steps_;
  ++batches_since_;
  if (samples == 0) return;  // it only takes part in the steps that others begin
  ++steps_since_;
  if (std::visit([&](auto& mode) { return mode.add_batch(samples); }, mode_)) {
    fresh_samples_ += samples;
    waiting_ += {samples, 1};
    return;
  }
  ++dropped_;
  warnings_.add({"batch",
                 "A batch had NaN or infinite gradients and was skipped. If most batches do, "
                 "training has diverged: lower the learning rate."});
  model_.fetch(model_.statistics);
  if (buffers_.repair()) model_.store(model_.statistics);
}

// 1 when a period of local steps is complete.
double Training::part_of_period(const Run& run) const {
  if (plan_.period_time == Duration{0}) return static_cast<double>(steps_since_) / plan_.period;
  return steps_since_ == 0 ? 0 : seconds(run.now - began_) / seconds(plan_.period_time);
}

bool Training::is_due(const Run& run) const {
  if (under_way_ || is_over(run)) return false;
  if (run.newest_step > steps_begun_) return true;
  if (has_replicas() && averaged_at(plan_, steps_begun_ + 1) == Averaged::state) return true;
  // Right after a step, the others' samples are only a guess from their speed.
  return makes_local_steps() ? part_of_period(run) >= 1 : run.batch_reached && batches_since_ > 0;
}

// The last step only hands over what is left. Peers that make each optimizer step together must use
// the same learning rate for it, so they count only the steps that they have made.
double Training::progress(const Run& run) const {
  if (plan_.steps == 0) return 0;
  const double all = steps_of_work(plan_, plan_.steps - 1);
  double done = steps_of_work(plan_, steps_begun_);
  if (makes_local_steps()) {
    const double begun = steps_of_work(plan_, under_way_ ? under_way_->number : steps_begun_);
    done =
        std::max(begun + std::min(1.0, part_of_period(run)), steps_of_work(plan_, run.newest_step));
  }
  return done >= all ? 1 : done / all;
}

bool Training::is_over(const Run& run) const {
  const std::uint64_t last = plan_.steps;
  return last > 0 && !under_way_ && std::max(steps_begun_ + 1, run.newest_step) >= last;
}

bool Training::can_join_the_closing(const Run& run) const {
  return std::max(steps_begun_, run.newest_step) < plan_.steps + closing_steps;
}

// Moshpit SGD hands over its last work with the first closing step, the others with the last step
// of the run.
std::optional<StepRequest> Training::begin_closing(Run run) {
  if (steps_begun_ >= plan_.steps + closing_steps) return std::nullopt;
  // A peer that begins the closing and lacks no work has the run's model, even if nobody else
  // comes. The others have to meet somebody.
  if (!is_closing(std::max(steps_begun_, run.newest_step))) {
    const std::uint64_t last_work = has_replicas() ? plan_.steps : plan_.steps - 1;
    has_final_state_ =
        steps_begun_ >= last_work && steps_lacking_ == 0 && standing() != Standing::newcomer;
  }
  run.newest_step = std::max(run.newest_step, has_replicas() ? plan_.steps : plan_.steps + 1);
  StepRequest request = begin(run);
  request.unhurried = true;
  request.content = checksum(std::as_bytes(std::span(request.values)));
  return request;
}

StepRequest Training::begin(const Run& run) {
  MOSHPIT_ASSERT(!under_way_);
  StepUnderWay step;
  step.number = std::max(steps_begun_ + 1, run.newest_step);
  step.what = averaged_at(plan_, step.number);
  step.takes_work = step.what == Averaged::change || !has_replicas();
  // To the run's last step all are called before anybody begins it.
  step.others_began = run.newest_step > steps_begun_ && step.number != plan_.steps;
  step.repeats = std::exchange(all_agreed_, false) && step.what == Averaged::state;
  Submission submission{step.repeats ? lineage_.provenance({}, {}) : inspect(step), {}};
  if (step.what == Averaged::change && lineage_.is_state_needed()) {
    Values state = Values::written(plan_.elements, {}, [this](auto out) { write_state(out); });
    if (all_finite(state)) submission.state = std::move(state);
  }
  if (step.takes_work) {
    step.work = std::exchange(waiting_, {});
    fresh_samples_ = 0;
  }
  under_way_ = step;
  began_ = run.now;
  local_steps_given_ = local_steps_;
  batches_since_ = steps_since_ = 0;
  if (!step.repeats) snapshot_ = contribution(step.what);
  return {.what = step.what,
          .values = snapshot_,
          .weight = weight_of(step),
          .step = step.number,
          .submission = std::make_shared<const Submission>(std::move(submission))};
}

Magnitude Training::update(const LocalWork& work) {
  return std::visit([&](auto& mode) { return mode.update(work); }, mode_);
}

// Nothing if a value is not finite.
std::optional<Provenance> Training::measure(const StepUnderWay& step) {
  const Magnitude of_update = step.takes_work ? update(waiting_) : Magnitude();
  Magnitude of_estimates;
  if (step.what == Averaged::state) {
    of_estimates.norm = std::hypot(norm_of(model_.statistics), norm_of(shared_optimizer_state()));
  }
  const bool is_finite = std::isfinite(of_update.norm) && std::isfinite(of_estimates.norm) &&
                         (!has_replicas() || lineage_.note_movement(shared_parameters())) &&
                         std::visit([](auto& mode) { return mode.keeps_finite_state(); }, mode_);
  if (!is_finite) return std::nullopt;
  if (const auto* const local = std::get_if<MoshpitSgd>(&mode_)) {
    lineage_.note_parameters({norm_of(local->latest_mean()), of_update.scale});
  }
  return lineage_.provenance(of_update, of_estimates);
}

// Makes sure that all that the step is given is finite.
Provenance Training::inspect(const StepUnderWay& step) {
  fetch_state(model_);
  if (buffers_.repair()) model_.store(model_.statistics);
  buffers_.note();
  if (auto provenance = measure(step)) return *std::move(provenance);
  ++dropped_;
  warnings_.add({"diverged",
                 "This peer's parameters or optimizer state became NaN or infinite, so its "
                 "work since the last averaging step was dropped. If this repeats, training has "
                 "diverged: lower the learning rate."});
  discard_work();
  // There is nothing to go back to.
  if (!all_finite(shared_parameters())) {
    std::ranges::fill(shared_parameters(), 0.0f);
    std::visit([&](auto& mode) { mode.restart(steps_begun_); }, mode_);
    lineage_.restart(Standing::newcomer, 0);
  }
  zero_unless_finite(shared_optimizer_state());
  if (has_replicas()) lineage_.note_replica(shared_parameters());
  store_state(model_);
  return lineage_.provenance({}, {});
}

// The group may lower it (average/verdict.hpp).
double Training::weight_of(const StepUnderWay& step) const {
  if (standing() == Standing::newcomer) return 0;
  if (!step.takes_work) return 1;
  const double weight = step.work.samples + (step.what == Averaged::state ? least_weight : 0);
  const double age = std::max(1.0, static_cast<double>(steps_in_vain_) / steps_that_add_up);
  return std::min(weight, plan_.weight_limit) / age;
}

// Where the one before lay, unless somebody still holds that.
Values Training::contribution(Averaged what) {
  const bool is_state = what == Averaged::state;
  const auto write = [&](std::span<float> out) {
    if (is_state) return write_state(out);
    std::visit([&](auto& mode) { mode.write_change(out); }, mode_);
  };
  return Values::written(is_state ? plan_.elements : model_.parameters.size(), std::move(snapshot_),
                         write);
}

std::span<float> Training::shared_parameters() {
  return std::visit([](auto& mode) { return mode.parameters(); }, mode_);
}

std::span<float> Training::shared_optimizer_state() {
  return std::visit([](auto& mode) { return mode.optimizer_state(); }, mode_);
}

void Training::write_state(std::span<float> state) {
  auto next = state.begin();
  for (const auto part : {shared_parameters(), model_.statistics, shared_optimizer_state()}) {
    next = std::ranges::copy(part, next).out;
  }
}

// No group has judged the latest local work yet. It is in the buffers, and in Moshpit SGD in all of
// the state.
std::vector<float> Training::state() {
  fetch_state(model_);
  if (buffers_.repair()) model_.store(model_.statistics);
  std::vector<float> state(plan_.elements);
  write_state(state);
  LocalWork work = waiting_;
  if (under_way_) work += under_way_->work;
  const bool is_broken =
      makes_local_steps() && (lineage_.is_far_out(update(work), plan_.outlier_factor) ||
                              !all_finite(shared_optimizer_state()));
  if (!is_broken) return state;
  if (const auto* const local = std::get_if<MoshpitSgd>(&mode_)) {
    std::fill(std::ranges::copy(local->latest_mean(), state.begin()).out, state.end(), 0.0F);
  }
  std::ranges::copy(buffers_.remembered(),
                    std::span(state).subspan(model_.parameters.size()).begin());
  return state;
}

// A period whose averaging step is under way is complete, and is averaged again after a resume.
PartialPeriod Training::partial_period() {
  if (!makes_local_steps()) return {};
  PartialPeriod period;
  period.steps = under_way_ && under_way_->takes_work ? plan_.period : steps_since_;
  if (!has_replicas()) return period;
  LocalWork work = waiting_;
  if (under_way_) work += under_way_->work;
  model_.fetch(model_.parameters);
  if (work.batches == 0 || lineage_.is_far_out(update(work), plan_.outlier_factor)) return {};
  period.samples = work.samples;
  period.parameters.assign(model_.parameters.begin(), model_.parameters.end());
  return period;
}

void Training::continue_period(const PartialPeriod& period) {
  steps_since_ = period.steps;
  if (period.parameters.size() != model_.parameters.size()) return;
  std::ranges::copy(period.parameters, model_.parameters.begin());
  model_.store(model_.parameters);
  waiting_ = {period.samples, period.steps};
}

void Training::take_up(const RunState& downloaded) {
  load_state(std::span(downloaded.values).first(plan_.elements), downloaded.step, Standing::level,
             downloaded.work);
}

void Training::load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                          double work) {
  MOSHPIT_ASSERT(!under_way_ && state.size() == plan_.elements);
  fetch_state(model_);
  for (const auto part : {shared_parameters(), model_.statistics, shared_optimizer_state()}) {
    std::ranges::copy(state.first(part.size()), part.begin());
    state = state.subspan(part.size());
  }
  std::visit([&](auto& mode) { mode.restart(step); }, mode_);
  store_state(model_);
  buffers_.note();
  lineage_.restart(standing, work);
  if (has_replicas()) lineage_.note_replica(shared_parameters());
  all_agreed_ = false;
  has_final_state_ = is_closing(step) && standing != Standing::newcomer;
  steps_begun_ = std::max(steps_begun_, step);
  steps_lacking_ = steps_begun_ - step;
}

}  // namespace moshpit
