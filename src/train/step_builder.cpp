#include "train/step_builder.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <memory>

#include "base/hash.hpp"
#include "base/norms.hpp"
#include "codec/finite.hpp"
#include "train/model_memory.hpp"

namespace moshpit {
namespace {

// Added to the samples behind averaged parameters, so that a step in which nobody had time to work
// still averages.
constexpr double least_weight = 1;
// Work that no step has taken in adds up for so many steps. Beyond that it would outweigh
// everybody.
constexpr double steps_that_add_up = 8;

void zero_unless_finite(std::span<float> values) {
  if (!all_finite(values)) std::ranges::fill(values, 0.0f);
}

// Without the buffers, which differ from peer to peer.
std::uint64_t checksum_of_replica(Fragment& fragment) {
  const auto state = state_of(fragment);
  return checksum(std::as_bytes(state[0])) ^ std::rotl(checksum(std::as_bytes(state[2])), 1);
}

}  // namespace

StepRequest StepBuilder::begin(StepUnderWay step) {
  Fragment& fragment = state_.fragment_of(step);
  step.repeats = std::exchange(fragment.all_agreed, false) && step.what == Averaged::state;
  Submission submission = submit(step);
  if (step.takes_work) step.work = state_.take_work(fragment);
  state_.under_way().push_back(step);
  const Values& given = state_.under_way().back().given = contribution(step);
  const bool compares = step.what == Averaged::state && is_check(plan_, step.number);
  return {.what = step.what,
          .values = given,
          .weight = weight_of(step),
          .step = step.number,
          .content = compares ? checksum_of_replica(fragment) : 0,
          .submission = std::make_shared<const Submission>(std::move(submission)),
          .fragment = fragment.index};
}

Submission StepBuilder::submit(StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
  Submission submission{step.repeats ? fragment.lineage.provenance({}, {}) : inspect(step), {}};
  submission.provenance.ends_run = step.ends_run;
  const bool checks = submission.provenance.is_check = is_check(plan_, step.number);
  const std::span<const float> buffers = fragment.model.statistics;
  if (checks) submission.buffers = std::vector<float>(buffers.begin(), buffers.end());
  if (checks) step.buffers = submission.buffers;
  const bool is_needed =
      step.what == Averaged::change && (checks || fragment.lineage.is_state_needed());
  if (is_needed) {
    if (!makes_local_steps(plan_)) fragment.model.fetch(fragment.model.optimizer_state);
    Values state = Values::written(length_of(plan_, Averaged::state, fragment.index), {},
                                   [&](std::span<float> out) { write_state(fragment, out); });
    if (all_finite(state)) submission.state = std::move(state);
  }
  submission.provenance.brings_state = is_needed && !submission.state.empty();
  return submission;
}

// With an anchor, the same pass writes the contribution.
Magnitude StepBuilder::measure_update(StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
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
Magnitude StepBuilder::update_of_model(StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
  const Magnitude own = measure_update(step);
  if (state_.fragments().size() == 1) return own;
  if (own.norm != 0) fragment.update = own;
  Magnitude whole;
  for (const Fragment& one : state_.fragments()) {
    const Magnitude part = one.update.value_or(Magnitude());
    whole = {std::hypot(whole.norm, part.norm), std::max(whole.scale, part.scale)};
  }
  return whole;
}

// A device is read in one go, because each fragment would cost a wait.
void StepBuilder::measure_first_updates() {
  const auto is_measured = [](const Fragment& one) { return one.update.has_value(); };
  if (std::ranges::all_of(state_.fragments(), is_measured)) return;
  if (const auto& device = state_.model().device) device->prefetch(state_.model().parameters);
  for (Fragment& other : state_.fragments()) {
    if (other.update) continue;
    other.model.fetch(other.model.parameters);
    other.update = update_of(other, other.waiting);
  }
}

// Nothing if a value is not finite.
std::optional<Provenance> StepBuilder::measure(StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
  const auto [parameters, buffers, optimizer_state] = state_of(fragment);
  const Magnitude of_update = step.takes_work ? update_of_model(step) : Magnitude();
  Magnitude of_estimates;
  if (step.what == Averaged::state || is_check(plan_, step.number)) {
    of_estimates.norm = std::hypot(norm_of(buffers), norm_of(optimizer_state));
  }
  const bool is_finite =
      std::isfinite(of_update.norm) && std::isfinite(of_estimates.norm) &&
      (!has_replicas(plan_) || fragment.lineage.note_movement(sketch_of_replica(fragment))) &&
      std::visit([](auto& mode) { return mode.keeps_finite_state(); }, fragment.mode);
  if (!is_finite) return std::nullopt;
  if (const auto* const local = std::get_if<MoshpitSgd>(&fragment.mode)) {
    fragment.lineage.note_parameters({norm_of(local->latest_mean()), of_update.scale});
  }
  return fragment.lineage.provenance(of_update, of_estimates);
}

// Makes sure that all that the step is given is finite.
Provenance StepBuilder::inspect(StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
  if (state_.fragments().size() > 1 && fragment.waiting.batches > 0) measure_first_updates();
  const bool reads_optimizer_state =
      makes_local_steps(plan_) || step.what == Averaged::state || is_check(plan_, step.number);
  prefetch_state(fragment.model, reads_optimizer_state);
  state_.settle_batches();
  fetch_state(fragment.model, reads_optimizer_state);
  if (!fragment.model.statistics.empty()) {
    state_.repair_buffers();
    state_.note_buffers();
  }
  if (auto provenance = measure(step)) return *std::move(provenance);
  state_.warn(divergence_warning());
  step.given = {};
  state_.discard_work(true);
  fetch_state(fragment.model);
  const auto state = state_to_change(fragment);
  // There is nothing to go back to.
  if (!all_finite(state[0])) {
    std::ranges::fill(state[0], 0.0f);
    std::visit([&](auto& mode) { mode.restart(state_.steps_begun()); }, fragment.mode);
    fragment.lineage.restart(Lineage::Standing::newcomer, 0);
  }
  zero_unless_finite(state[2]);
  if (has_replicas(plan_)) fragment.lineage.note_replica(state[0]);
  store_state(fragment.model);
  return fragment.lineage.provenance({}, {});
}

// The group may lower it (average/verdict.hpp).
double StepBuilder::weight_of(const StepUnderWay& step) {
  if (state_.standing() == Lineage::Standing::newcomer) return 0;
  if (!step.takes_work) return 1;
  const double weight = step.work.samples + (step.what == Averaged::state ? least_weight : 0);
  const auto in_vain = static_cast<double>(state_.fragment_of(step).steps_in_vain);
  return std::min(weight, plan_.weight_limit) / std::max(1.0, in_vain / steps_that_add_up);
}

// Where the one before lay, unless somebody still holds that.
Values StepBuilder::contribution(const StepUnderWay& step) {
  Fragment& fragment = state_.fragment_of(step);
  if (!step.given.empty()) return step.given;
  if (step.repeats && state_.fragments().size() == 1) return snapshot_;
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
