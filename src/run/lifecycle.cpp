#include "moshpit/lifecycle.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "checkpoint/checkpoint_folder.hpp"
#include "checkpoint/rollback_note.hpp"
#include "moshpit/meeting.hpp"
#include "peer/plan_terms.hpp"
#include "run/resume_point.hpp"
#include "train/checkpoint_notes.hpp"
#include "wire/plan_check.hpp"

namespace moshpit {
namespace {

Course without_checkpoint(const Circumstances& given) {
  if (given.live_step || (given.invite && !is_premade(*given.invite))) {
    return {.action = Course::Action::join,
            .plan = given.wanted,
            .reason = "Joining the run of the invite."};
  }
  if (!given.invite) return {.plan = given.wanted, .reason = "Starting a new run."};
  return {.action = Course::Action::meet,
          .plan = given.wanted,
          .reason = "Looking for the run of the invite."};
}

// Only a pre-made invite gives a run the same id after each restart.
bool has_another_invite(const Circumstances& given) {
  return given.invite && is_premade(*given.invite) && given.invite->run != given.checkpoint->run;
}

std::vector<std::string> changes_on_resume(const Circumstances& given, const RunPlan& plan) {
  const RunPlan& before = given.checkpoint->plan;
  const bool had_ended = before.steps > 0 && given.checkpoint->step >= before.steps;
  const std::uint64_t length =
      given.optimizer_steps > 0 ? given.optimizer_steps : length_of_run(plan);
  const bool is_as_long =
      length_of_run(before) == length_of_run(plan) || steps_for(before, length) == before.steps;
  std::vector<std::string> changes = plan_changes(before, plan);
  if (plan.samples > 0) {
    if (plan.samples != before.samples)
      changes.push_back(fmt::format("samples to {}", plan.samples));
  } else if (had_ended || !is_as_long) {
    changes.push_back(length > 0 ? fmt::format("steps to {}", length) : "no last step");
  }
  if (has_another_invite(given)) changes.emplace_back("another invite");
  return changes;
}

void explain_resume(const Circumstances& given, const ResumePoint& point, Course& course) {
  if (point.is_finished) {
    course.reason = fmt::format("The checkpoint has {} steps, so the run is already complete.",
                                point.optimizer_steps);
    return;
  }
  const std::vector<std::string> changes = changes_on_resume(given, course.plan);
  course.has_changes = !changes.empty();
  course.reason =
      fmt::format("Continuing after step {}{}{}.", point.optimizer_steps,
                  course.has_changes ? ", with changes: " : "", fmt::join(changes, ", "));
}

}  // namespace

Result<Course> decide(const Circumstances& circumstances) {
  Course course = without_checkpoint(circumstances);
  course.invite = circumstances.invite;
  const bool knows_plan = course.action != Course::Action::join || circumstances.live_step;
  if (circumstances.checkpoint == nullptr || !knows_plan) return course;
  const Checkpoint& checkpoint = *circumstances.checkpoint;
  auto plan = plan_to_resume(checkpoint.plan, circumstances.wanted);
  if (!plan) return plan.error();
  if (auto problem = problem_with(*plan)) return *std::move(problem);
  const ResumePoint point = resume_point(checkpoint, *plan, circumstances.optimizer_steps);
  if (point.step > circumstances.live_step.value_or(point.step)) {
    return Error(ErrorCode::invalid_argument,
                 has_another_invite(circumstances)
                     ? "The checkpoint is ahead of the run, and was saved under another invite."
                     : "The checkpoint is ahead of the run.",
                 ErrorCause::checkpoint_ahead);
  }
  if (point.is_finished && !circumstances.live_step) course.action = Course::Action::finished;
  course.plan = *std::move(plan);
  course.step = point.step;
  course.saved_step = checkpoint.step;
  if (course.invite) course.rollback = rollback_before(checkpoint, course.invite->run);
  course.overtakes = !has_another_invite(circumstances);
  explain_resume(circumstances, point, course);
  return course;
}

Result<void> fit_checkpoint(Checkpoint& checkpoint, const Peer& peer, std::uint64_t optimizer_steps,
                            const std::string& folder) {
  const auto course = decide({peer.plan(), optimizer_steps, peer.invite(), &checkpoint,
                              std::max(peer.snapshot().step, peer.newest_step())});
  if (!course) return course.error();
  // A leftover of another run must lose against the model of the live one.
  if (!course->overtakes && !peer.started_the_run()) {
    std::erase_if(checkpoint.notes, [](const auto& note) { return note.first == work_note; });
  }
  const ResumePoint point = resume_point(checkpoint, course->plan, optimizer_steps);
  const bool is_lower = point.step < checkpoint.step && !point.is_finished;
  move_to(point, course->plan, checkpoint);
  if (!is_lower || folder.empty()) return {};
  auto found = CheckpointFolder::at(folder);
  return found ? found->renumber(checkpoint) : found.error();
}

}  // namespace moshpit
