#include "run/resume_point.hpp"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/fragments.hpp"
#include "moshpit/lifecycle.hpp"
#include "train/checkpoint_notes.hpp"

namespace moshpit {
namespace {

bool has_ended(const Checkpoint& checkpoint) {
  return checkpoint.plan.steps > 0 && checkpoint.step >= checkpoint.plan.steps;
}

std::uint64_t optimizer_steps_in(const Checkpoint& checkpoint) {
  const RunPlan& plan = checkpoint.plan;
  if (const std::uint64_t noted = position_in(checkpoint); noted > 0) return noted;
  // With a length in samples, the steps only number the averages, and can begin again.
  if (has_ended(checkpoint)) return plan.samples > 0 ? plan.period : length_of_run(plan);
  const std::uint64_t since = counts_local_steps(plan) ? partial_period_in(checkpoint).steps : 0;
  return std::min(optimizer_steps_at(plan, checkpoint.step) + since,
                  optimizer_steps_at(plan, checkpoint.step + 1));
}

// The last averaging step that needs no more than so many optimizer steps.
std::uint64_t step_after(const RunPlan& plan, std::uint64_t optimizer_steps) {
  std::uint64_t step = steps_for(plan, optimizer_steps) - 1;
  while (optimizer_steps_at(plan, step) > optimizer_steps) --step;
  return step;
}

// A run that a script has ended early is finished too, unless it is given a greater length.
bool has_ended_for(const Checkpoint& checkpoint, const RunPlan& plan, std::uint64_t wanted) {
  const RunPlan& old = checkpoint.plan;
  if (plan.samples > 0) {
    const auto samples = static_cast<double>(plan.samples);
    return plan.samples <= old.samples || work_in(checkpoint) >= samples;
  }
  const std::uint64_t done = optimizer_steps_in(checkpoint);
  const bool was_early = old.samples == 0 && steps_for(old, done) < old.steps;
  return done >= wanted || (was_early && steps_for(old, wanted) <= old.steps);
}

void set_note(Checkpoint& checkpoint, std::string_view name, std::uint64_t value) {
  std::erase_if(checkpoint.notes, [name](const auto& note) { return note.first == name; });
  checkpoint.notes.emplace_back(name, std::to_string(value));
}

}  // namespace

std::uint64_t optimizer_steps_at(const RunPlan& plan, std::uint64_t step) {
  return optimizer_steps_until(plan, step);
}

std::uint64_t length_of_run(const RunPlan& plan) {
  return plan.steps > 0 ? optimizer_steps_at(plan, plan.steps - 1) : 0;
}

ResumePoint resume_point(const Checkpoint& checkpoint, const RunPlan& plan,
                         std::uint64_t optimizer_steps) {
  const RunPlan& old = checkpoint.plan;
  const std::uint64_t done = optimizer_steps_in(checkpoint);
  const bool counts_alike = old.period == plan.period && old.fragments == plan.fragments &&
                            old.state_every == plan.state_every;
  const bool is_as_long = optimizer_steps == 0 && counts_alike && old.steps == plan.steps &&
                          old.samples == plan.samples;
  const std::uint64_t wanted = optimizer_steps > 0 ? optimizer_steps : length_of_run(plan);
  const bool has_enough = has_ended(checkpoint)
                              ? is_as_long || has_ended_for(checkpoint, plan, wanted)
                              : done > length_of_run(plan);
  if (plan.steps > 0 && has_enough) return {plan.steps, done, true};
  if (counts_alike && !has_ended(checkpoint)) return {checkpoint.step, done};
  // Releases up to 0.2.0 count the closing step as a period, and their runs go on as they did.
  const bool is_old = noted_amount(checkpoint, finished_note) == 0 && position_in(checkpoint) == 0;
  if (is_old && counts_alike && optimizer_steps == 0 && checkpoint.step + 1 < plan.steps) {
    return {checkpoint.step, optimizer_steps_at(plan, checkpoint.step)};
  }
  return {step_after(plan, done), done};
}

void move_to(const ResumePoint& point, const RunPlan& plan, Checkpoint& checkpoint) {
  checkpoint.plan = plan;
  checkpoint.step = point.step;
  set_note(checkpoint, position_note, point.optimizer_steps);
  if (point.is_finished || plan.mode == TrainingMode::automatic || !counts_local_steps(plan))
    return;
  const std::uint64_t averaged = optimizer_steps_at(plan, point.step);
  set_note(checkpoint, period_steps_note, std::max(point.optimizer_steps, averaged) - averaged);
}

}  // namespace moshpit
