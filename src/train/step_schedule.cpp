#include "train/step_schedule.hpp"

#include <algorithm>

#include "base/fragments.hpp"

namespace moshpit {
namespace {

// In any unit. Fragments that do not divide the period have unequal shares of it.
double work_until(const RunPlan& plan, std::uint64_t step) {
  const bool has_shares = plan.fragments > 1 && plan.period_time == Duration{0};
  return static_cast<double>(has_shares ? local_steps_until(plan, step)
                                        : steps_of_work(plan, step));
}

std::uint64_t steps_of_period(const TrainedState& state) {
  const RunPlan& plan = state.plan();
  return share_of(plan, plan.period, fragment_at(plan, state.latest_step() + 1)).size();
}

}  // namespace

void StepSchedule::batch_ended(bool had_samples) {
  ++local_steps_;
  ++batches_since_;
  if (had_samples) ++steps_since_;
}

void StepSchedule::period_ends(const TrainedState& state, bool others_began) {
  const std::uint64_t usual = steps_of_period(state);
  const std::uint64_t due = usual + steps_missed_;
  const std::uint64_t missed = others_began ? due - std::min(due, steps_since_) : 0;
  // Others may have to wait for the batch that this peer is in, which costs what one step gains.
  steps_missed_ = missed > 1 ? std::min(missed, usual) : 0;
}

void StepSchedule::step_begins(Time now) {
  began_ = now;
  batches_since_ = steps_since_ = 0;
}

// 1 when the local steps before the next averaging step are complete.
double StepSchedule::part_of_period(const TrainedState& state, const Run& run) const {
  const RunPlan& plan = state.plan();
  if (plan.period_time == Duration{0}) {
    const std::uint64_t due = steps_of_period(state) + steps_missed_;
    return static_cast<double>(steps_since_) / static_cast<double>(due);
  }
  if (steps_since_ == 0) return 0;
  return plan.fragments * seconds(run.now - began_) / seconds(plan.period_time);
}

bool StepSchedule::is_due(const TrainedState& state, const Run& run) const {
  const RunPlan& plan = state.plan();
  if (state.is_under_way() || is_over(state, run)) return false;
  if (run.newest_step > state.steps_begun()) return true;
  if (has_replicas(plan) && averaged_at(plan, state.steps_begun() + 1) == Averaged::state)
    return true;
  // Right after a step, the others' samples are only a guess from their speed.
  return makes_local_steps(plan) ? part_of_period(state, run) >= 1
                                 : run.batch_reached && batches_since_ > 0;
}

// The last step only hands over what is left. Peers that make each optimizer step together must use
// the same learning rate for it, so they count only the steps that they have made.
double StepSchedule::progress(const TrainedState& state, const Run& run) const {
  const RunPlan& plan = state.plan();
  if (plan.steps == 0) return 0;
  const double all = work_until(plan, plan.steps - 1);
  double done = work_until(plan, state.steps_begun());
  if (makes_local_steps(plan)) {
    const std::uint64_t begun = state.latest_step();
    const double next = std::max(1.0, work_until(plan, begun + 1) - work_until(plan, begun));
    done = std::max(work_until(plan, begun) + next * std::min(1.0, part_of_period(state, run)),
                    work_until(plan, run.newest_step));
  }
  return done >= all ? 1 : done / all;
}

bool StepSchedule::is_over(const TrainedState& state, const Run& run) {
  const RunPlan& plan = state.plan();
  const std::uint64_t last = plan.steps;
  return last > 0 && !state.is_under_way() &&
         std::max(state.steps_begun() + 1, run.newest_step) >= last;
}

}  // namespace moshpit
