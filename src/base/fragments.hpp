// How a run's vectors are cut into fragments, and when each one is averaged. Pure.
//
// A fragment has a range of the parameters, of the buffers and of the optimizer state. A plan
// without fragments has one, which is everything.
#pragma once

#include <algorithm>
#include <cstdint>

#include "moshpit/run_plan.hpp"

namespace moshpit {

struct Range {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;

  std::uint64_t size() const { return end - begin; }
};

// Whether the peers share an anchor, and average how far their local steps have moved away from it.
inline bool has_anchor(TrainingMode mode) {
  return mode == TrainingMode::outer || mode == TrainingMode::automatic;
}

// Whether all peers hold the same parameters between steps, and average changes of them.
inline bool has_replicas(const RunPlan& plan) { return plan.mode != TrainingMode::moshpit_sgd; }
inline bool makes_local_steps(const RunPlan& plan) { return plan.mode != TrainingMode::collective; }

// Of the state: the anchor, and in outer mode its momentum.
inline std::uint64_t values_per_parameter(const RunPlan& plan) {
  return plan.mode == TrainingMode::outer ? 2 : 1;
}

// Whether checks go beside changes, instead of having steps of their own.
inline bool is_streamed(const RunPlan& plan) {
  return plan.fragments > 1 || plan.mode == TrainingMode::automatic;
}

// In auto mode, one fragment is sent while the results and the seals of those before it are.
inline constexpr std::uint32_t most_steps_at_once = 3;
inline std::uint32_t steps_at_once(const RunPlan& plan) {
  return plan.mode == TrainingMode::automatic ? std::min(plan.fragments, most_steps_at_once) : 1;
}

// One of plan.fragments nearly equal ranges of so many values.
inline Range share_of(const RunPlan& plan, std::uint64_t length, std::uint64_t fragment) {
  return {length * fragment / plan.fragments, length * (fragment + 1) / plan.fragments};
}

// Of the vector that a step averages. With an anchor, the first fragment has all buffers.
inline std::uint64_t length_of(const RunPlan& plan, Averaged what, std::uint32_t fragment) {
  const std::uint64_t parameters = share_of(plan, plan.changes, fragment).size();
  if (what == Averaged::change) return parameters;
  if (!has_anchor(plan.mode)) return share_of(plan, plan.elements, fragment).size();
  const std::uint64_t each = values_per_parameter(plan);
  return fragment > 0 ? each * parameters : plan.elements - each * (plan.changes - parameters);
}

// How many of the steps from 1 to `step` average this fragment.
inline std::uint64_t turns_of(const RunPlan& plan, std::uint32_t fragment, std::uint64_t step) {
  return (step + plan.fragments - 1 - fragment) / plan.fragments;
}

// The local steps of a peer that misses nothing, until so many averaging steps have taken in work.
inline std::uint64_t local_steps_until(const RunPlan& plan, std::uint64_t steps) {
  return steps / plan.fragments * plan.period +
         share_of(plan, plan.period, steps % plan.fragments).begin;
}

// The optimizer steps of an auto run; 0 if it has no end.
inline std::uint64_t last_position(const RunPlan& plan) {
  return plan.steps > 0 ? (plan.steps + plan.fragments - 2) / plan.fragments : 0;
}

// How many of the steps from 1 to `step` take in work. The others compare replicas.
inline std::uint64_t steps_of_work(const RunPlan& plan, std::uint64_t step) {
  const bool has_checks = plan.mode != TrainingMode::moshpit_sgd && !is_streamed(plan);
  return has_checks && plan.state_every > 1 ? step - step / plan.state_every : step;
}

inline bool counts_local_steps(const RunPlan& plan) {
  return makes_local_steps(plan) && plan.period_time == Duration{0};
}

// The optimizer steps behind so many averaging steps.
inline std::uint64_t optimizer_steps_until(const RunPlan& plan, std::uint64_t step) {
  const std::uint64_t steps = steps_of_work(plan, step);
  return counts_local_steps(plan) ? local_steps_until(plan, steps) : steps / plan.fragments;
}

// steps_for(), for the layers below the trainer.
inline std::uint64_t averaging_steps_for(const RunPlan& plan, std::uint64_t local_steps) {
  const bool by_time = plan.period_time > Duration{0};  // nobody knows how many local steps that is
  // A plan that divides by nothing is refused when the run starts, with a sentence.
  const std::uint64_t period = std::max(plan.period, 1u);
  const std::uint64_t changes_between_states = std::max(plan.state_every, 2u) - 1;
  const std::uint64_t together = plan.mode == TrainingMode::collective || by_time
                                     ? local_steps
                                     : (local_steps + period - 1) / period;
  if (is_streamed(plan)) return together * plan.fragments + 1;
  if (plan.mode == TrainingMode::moshpit_sgd) return together + 1;
  return together + together / changes_between_states + 1;
}

// Whether replicas are compared exactly in this step. Each fragment has its own period for that.
inline bool is_check(const RunPlan& plan, std::uint64_t step) {
  if (plan.mode == TrainingMode::moshpit_sgd || (plan.steps > 0 && step >= plan.steps))
    return false;
  const std::uint32_t fragment = fragment_at(plan, step);
  return (turns_of(plan, fragment, step) + fragment) % plan.state_every == 0;
}

// From step plan.steps on, each fragment has one more step for the work that is left. The closing
// steps follow, in which the peers come to agree.
inline bool is_closing(const RunPlan& plan, std::uint64_t step) {
  return plan.steps > 0 && step >= plan.steps + plan.fragments;
}

// On a full grid the first closing step of a fragment is exact, and in the others nothing is sent,
// but for what a lossy codec makes of groups in several dimensions. With holes each shrinks the
// spread (docs/results/averaging.md: by (r-1)/(N-1) a round at best), and eight bring it below 1e-3
// of what it was.
inline std::uint64_t last_closing_step(const RunPlan& plan) {
  constexpr std::uint64_t closing_steps = 8;
  return plan.steps + (1 + closing_steps) * plan.fragments - 1;
}

// Whether every fragment has been through a closing step after this one.
inline bool is_final_step(const RunPlan& plan, std::uint64_t step) {
  return step >= plan.fragments && is_closing(plan, step + 1 - plan.fragments);
}

inline bool replaces_local_values(const RunPlan& plan) {
  return plan.merge == MergeRule::automatic ? plan.fragments > 1 : plan.merge == MergeRule::replace;
}

}  // namespace moshpit
