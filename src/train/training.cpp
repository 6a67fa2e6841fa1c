// Training: batches, and when and with what a step begins. training_settle.cpp applies its outcome,
// and training_state.cpp hands the state out and loads it.
#include "train/training.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <memory>

#include "base/assert.hpp"
#include "base/fragments.hpp"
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

std::vector<Fragment> fragments_of(const RunPlan& plan, const TrainedModel& model,
                                   std::uint64_t step) {
  MOSHPIT_ASSERT(model.gradients.size() == model.parameters.size());
  MOSHPIT_ASSERT(plan_for(model, plan.mode).elements == plan.elements);
  std::vector<Fragment> fragments;
  for (std::uint32_t i = 0; i < plan.fragments; ++i) {
    fragments.push_back(make_fragment(plan, model, i, step));
  }
  return fragments;
}

// Without the buffers, which differ from peer to peer.
std::uint64_t checksum_of_replica(Fragment& fragment) {
  const auto state = state_of(fragment);
  return checksum(std::as_bytes(state[0])) ^ std::rotl(checksum(std::as_bytes(state[2])), 1);
}

}  // namespace

Training::Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
                   Time now)
    : plan_(std::move(plan)),
      model_(std::move(model)),
      fragments_(fragments_of(plan_, model_, steps_begun)),
      buffers_(model_.statistics),
      steps_begun_(steps_begun),
      began_(now) {
  for (Fragment& fragment : fragments_) {
    fragment.lineage.restart(standing, 0);
    if (has_replicas()) fragment.lineage.note_replica(state_of(fragment)[0]);
  }
}

void Training::add_batch(double samples) {
  for (Fragment& fragment : fragments_) fragment.all_agreed = false;
  ++local_steps_;
  ++batches_since_;
  if (samples == 0) return;  // it only takes part in the steps that others begin
  ++steps_since_;
  // The optimizer steps the whole model, whichever fragment calls it.
  if (std::visit([&](auto& mode) { return mode.add_batch(samples); }, fragments_.front().mode)) {
    fresh_samples_ += samples;
    for (Fragment& fragment : fragments_) fragment.waiting += {samples, 1};
    return;
  }
  skip_batch();
}

void Training::skip_batch() {
  ++dropped_;
  warnings_.add({"batch",
                 "A batch had NaN or infinite gradients and was skipped. If most batches do, "
                 "training has diverged: lower the learning rate."});
  model_.fetch(model_.statistics);
  repair_buffers();
}

void Training::add_work(std::uint32_t fragment, LocalWork work) {
  fragments_[fragment].waiting += work;
}

// Requires: they are fetched.
void Training::repair_buffers() {
  if (buffers_.repair()) model_.store(model_.statistics);
}

Fragment& Training::fragment_of(const StepUnderWay& step) {
  return fragments_[fragment_at(plan_, step.number)];
}

// 1 when the local steps before the next averaging step are complete.
double Training::part_of_period(const Run& run) const {
  if (plan_.period_time == Duration{0}) {
    const std::uint64_t next = latest_step() + 1;
    const std::uint64_t due = share_of(plan_, plan_.period, fragment_at(plan_, next)).size();
    return static_cast<double>(steps_since_) / static_cast<double>(due);
  }
  if (steps_since_ == 0) return 0;
  return plan_.fragments * seconds(run.now - began_) / seconds(plan_.period_time);
}

bool Training::is_due(const Run& run) const {
  if (is_under_way() || is_over(run)) return false;
  if (run.newest_step > steps_begun_) return true;
  if (has_replicas() && averaged_at(plan_, steps_begun_ + 1) == Averaged::state) return true;
  // Right after a step, the others' samples are only a guess from their speed.
  return makes_local_steps() ? part_of_period(run) >= 1 : run.batch_reached && batches_since_ > 0;
}

// In any unit. Fragments that do not divide the period have unequal shares of it.
double Training::work_until(std::uint64_t step) const {
  const bool has_shares = plan_.fragments > 1 && plan_.period_time == Duration{0};
  return static_cast<double>(has_shares ? local_steps_until(plan_, step)
                                        : steps_of_work(plan_, step));
}

// The last step only hands over what is left. Peers that make each optimizer step together must use
// the same learning rate for it, so they count only the steps that they have made.
double Training::progress(const Run& run) const {
  if (plan_.steps == 0) return 0;
  const double all = work_until(plan_.steps - 1);
  double done = work_until(steps_begun_);
  if (makes_local_steps()) {
    const std::uint64_t begun = latest_step();
    const double next = std::max(1.0, work_until(begun + 1) - work_until(begun));
    done = std::max(work_until(begun) + next * std::min(1.0, part_of_period(run)),
                    work_until(run.newest_step));
  }
  return done >= all ? 1 : done / all;
}

bool Training::is_over(const Run& run) const {
  const std::uint64_t last = plan_.steps;
  return last > 0 && !is_under_way() && std::max(steps_begun_ + 1, run.newest_step) >= last;
}

std::uint64_t Training::last_closing_step() const {
  return plan_.steps + (1 + closing_steps) * plan_.fragments - 1;
}

bool Training::is_final_step(std::uint64_t step) const {
  return step >= plan_.fragments && is_closing(plan_, step + 1 - plan_.fragments);
}

bool Training::can_join_the_closing(const Run& run) const {
  return std::max(steps_begun_, run.newest_step) < last_closing_step();
}

// Moshpit SGD hands over its last work with the first closing steps, the others before those.
std::optional<StepRequest> Training::begin_closing(Run run) {
  if (steps_begun_ >= last_closing_step()) return std::nullopt;
  const std::uint64_t first_closing = plan_.steps + plan_.fragments;
  // A peer that begins the closing and lacks no work has the run's model, even if nobody else
  // comes. The others have to meet somebody.
  if (std::max(steps_begun_, run.newest_step) < first_closing) {
    const std::uint64_t last_work = (has_replicas() ? first_closing : plan_.steps) - 1;
    for (Fragment& fragment : fragments_) {
      fragment.has_final_state = steps_begun_ >= last_work && fragment.steps_lacking == 0 &&
                                 standing() != Standing::newcomer;
    }
  }
  run.newest_step = std::max(run.newest_step, has_replicas() ? plan_.steps : first_closing);
  StepRequest request = begin(run);
  request.unhurried = true;
  request.content = checksum(std::as_bytes(std::span(request.values)));
  return request;
}

StepRequest Training::begin(const Run& run) {
  MOSHPIT_ASSERT(under_way_.size() < steps_at_once(plan_));
  StepUnderWay step;
  step.number = std::max(latest_step() + 1, run.newest_step);
  step.what = averaged_at(plan_, step.number);
  step.takes_work = step.what == Averaged::change || !has_replicas();
  // To the run's last step all are called before anybody begins it.
  step.others_began = run.newest_step > latest_step() && step.number != plan_.steps;
  Fragment& fragment = fragment_of(step);
  step.repeats = std::exchange(fragment.all_agreed, false) && step.what == Averaged::state;
  Submission submission = submit(step);
  if (step.takes_work) {
    step.work = std::exchange(fragment.waiting, {});
    fresh_samples_ = 0;
  }
  under_way_.push_back(step);
  began_ = run.now;
  local_steps_given_ = local_steps_;
  batches_since_ = steps_since_ = 0;
  const Values& given = under_way_.back().given = contribution(step);
  const bool compares = step.what == Averaged::state && is_check(plan_, step.number);
  return {.what = step.what,
          .values = given,
          .weight = weight_of(step),
          .step = step.number,
          .content = compares ? checksum_of_replica(fragment) : 0,
          .submission = std::make_shared<const Submission>(std::move(submission)),
          .fragment = fragment.index};
}

Submission Training::submit(StepUnderWay& step) {
  Fragment& fragment = fragment_of(step);
  Submission submission{step.repeats ? fragment.lineage.provenance({}, {}) : inspect(step), {}};
  const bool checks = submission.provenance.is_check = is_check(plan_, step.number);
  const std::span<const float> buffers = fragment.model.statistics;
  const bool is_auto = plan_.mode == TrainingMode::automatic && step.what == Averaged::change;
  if (checks || is_auto) submission.buffers = std::vector<float>(buffers.begin(), buffers.end());
  if (checks) step.buffers = submission.buffers;
  const bool is_needed =
      step.what == Averaged::change && (checks || fragment.lineage.is_state_needed());
  if (is_auto) {
    submission.state = std::get<OuterSteps>(fragment.mode).outer().anchor();
  } else if (is_needed) {
    Values state = Values::written(length_of(plan_, Averaged::state, fragment.index), {},
                                   [&](std::span<float> out) { write_state(fragment, out); });
    if (all_finite(state)) submission.state = std::move(state);
  }
  submission.is_auto_change = is_auto;
  submission.provenance.brings_state = is_needed && !submission.state.empty();
  return submission;
}

// With an anchor, the same pass writes the contribution.
Magnitude Training::measure_update(StepUnderWay& step) {
  Fragment& fragment = fragment_of(step);
  auto* const outer = std::get_if<OuterSteps>(&fragment.mode);
  if (outer == nullptr) return update_of(fragment, fragment.waiting);
  Magnitude update;
  step.given =
      Values::written(fragment.ranges[0].size(), std::move(snapshot_),
                      [&](std::span<float> out) { update = outer->update(fragment.waiting, out); });
  return update;
}

// Healthy peers may train different parts of a model, such as different experts. So a fragment's
// update is judged together with the latest ones of the other fragments. A peer with nothing new
// repeats its latest norm, which is still a measure for the others.
Magnitude Training::update_of_model(StepUnderWay& step) {
  Fragment& fragment = fragment_of(step);
  const Magnitude own = measure_update(step);
  if (fragments_.size() == 1) return own;
  if (own.norm != 0) fragment.update = own;
  Magnitude whole;
  for (const Fragment& one : fragments_) {
    const Magnitude part = one.update.value_or(Magnitude());
    whole = {std::hypot(whole.norm, part.norm), std::max(whole.scale, part.scale)};
  }
  return whole;
}

void Training::measure_first_updates() {
  for (Fragment& other : fragments_) {
    if (other.update) continue;
    other.model.fetch(other.model.parameters);
    other.update = update_of(other, other.waiting);
  }
}

// Nothing if a value is not finite.
std::optional<Provenance> Training::measure(StepUnderWay& step) {
  Fragment& fragment = fragment_of(step);
  const auto [parameters, buffers, optimizer_state] = state_of(fragment);
  const Magnitude of_update = step.takes_work ? update_of_model(step) : Magnitude();
  Magnitude of_estimates;
  if (step.what == Averaged::state || is_check(plan_, step.number)) {
    of_estimates.norm = std::hypot(norm_of(buffers), norm_of(optimizer_state));
  }
  const bool is_finite =
      std::isfinite(of_update.norm) && std::isfinite(of_estimates.norm) &&
      (!has_replicas() || fragment.lineage.note_movement(sketch_of_replica(fragment))) &&
      std::visit([](auto& mode) { return mode.keeps_finite_state(); }, fragment.mode);
  if (!is_finite) return std::nullopt;
  if (const auto* const local = std::get_if<MoshpitSgd>(&fragment.mode)) {
    fragment.lineage.note_parameters({norm_of(local->latest_mean()), of_update.scale});
  }
  return fragment.lineage.provenance(of_update, of_estimates);
}

// Makes sure that all that the step is given is finite.
Provenance Training::inspect(StepUnderWay& step) {
  Fragment& fragment = fragment_of(step);
  if (fragments_.size() > 1 && fragment.waiting.batches > 0) measure_first_updates();
  fetch_state(fragment.model);
  if (!fragment.model.statistics.empty()) {
    repair_buffers();
    buffers_.note();
  }
  if (auto provenance = measure(step)) return *std::move(provenance);
  ++dropped_;
  warnings_.add({"diverged",
                 "This peer's parameters or optimizer state became NaN or infinite, so its "
                 "work since the last averaging step was dropped. If this repeats, training has "
                 "diverged: lower the learning rate."});
  step.given = {};
  discard_work();
  fetch_state(fragment.model);
  const auto state = state_to_change(fragment);
  // There is nothing to go back to.
  if (!all_finite(state[0])) {
    std::ranges::fill(state[0], 0.0f);
    std::visit([&](auto& mode) { mode.restart(steps_begun_); }, fragment.mode);
    fragment.lineage.restart(Standing::newcomer, 0);
  }
  zero_unless_finite(state[2]);
  if (has_replicas()) fragment.lineage.note_replica(state[0]);
  store_state(fragment.model);
  return fragment.lineage.provenance({}, {});
}

// The group may lower it (average/verdict.hpp).
double Training::weight_of(const StepUnderWay& step) {
  if (standing() == Standing::newcomer) return 0;
  if (!step.takes_work) return 1;
  const double weight = step.work.samples + (step.what == Averaged::state ? least_weight : 0);
  const auto in_vain = static_cast<double>(fragment_of(step).steps_in_vain);
  return std::min(weight, plan_.weight_limit) / std::max(1.0, in_vain / steps_that_add_up);
}

// Where the one before lay, unless somebody still holds that.
Values Training::contribution(const StepUnderWay& step) {
  Fragment& fragment = fragment_of(step);
  if (!step.given.empty()) return step.given;
  if (step.repeats && fragments_.size() == 1) return snapshot_;
  if (step.repeats) fetch_state(fragment.model);
  const auto write = [&](std::span<float> out) {
    if (step.what == Averaged::state) return write_state(fragment, out);
    std::visit([&](auto& mode) { mode.write_change(out); }, fragment.mode);
  };
  const Values values =
      Values::written(length_of(plan_, step.what, fragment.index), std::move(snapshot_), write);
  // A closing step that changes nothing then keeps the memory and the digests of the offered state.
  return is_closing(plan_, step.number) && values == fragment.mean ? fragment.mean : values;
}

}  // namespace moshpit
