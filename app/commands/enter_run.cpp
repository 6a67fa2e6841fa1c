// moshpit run, once its options are known: joins, resumes or starts the run, whichever is due.
#include <filesystem>
#include <fmt/format.h>
#include <limits>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "app/commands/resume_check.hpp"
#include "app/commands/run.hpp"
#include "app/options/aliases.hpp"
#include "app/system/folder_lock.hpp"
#include "app/training/training_files.hpp"
#include "moshpit/meeting.hpp"
#include "moshpit/owner.hpp"

namespace moshpit {
namespace {

// A damaged folder does not stop the machine, because another one may have a good checkpoint.
Result<std::optional<Checkpoint>> newest_in(const std::string& folder, const Invite& invite,
                                            const Output& output) {
  auto loaded = checkpoint_to_continue(invite, folder);
  if (!loaded) {
    if (loaded.error().cause() == ErrorCause::rollback_failed) return loaded.error();
    if (loaded.error().cause() != ErrorCause::no_checkpoint) output.warn(loaded.error().message());
    return std::optional<Checkpoint>();
  }
  for (const std::string& skipped : loaded->skipped) output.warn(skipped);
  return std::optional(std::move(loaded->checkpoint));
}

// The plan has the names that options had in 0.1.0.
Error with_preferred_names(const Error& error) {
  std::string message = error.message();
  for (const RunSetting& one : run_settings()) {
    const std::size_t at = message.find(" " + one.name + " is ");
    if (at != std::string::npos) message.replace(at + 1, one.name.size(), preferred_name(one.name));
  }
  return Error(error.code(), message, error.cause());
}

std::string how_it_began(const Peer& peer, std::uint64_t own_step, const std::string& folder) {
  if (!peer.started_the_run()) {
    return fmt::format("Joined the run at averaging step {}.", peer.newest_step());
  }
  if (own_step == 0) return "Started the run.";
  return fmt::format("Resumed the run from averaging step {}{}.", own_step,
                     folder.empty() ? "" : " in " + folder);
}

// No failure: whoever starts again whatever ended is done. What it was to save is written now.
int end_what_is_over(const Checkpoint& last, const RunPlan& wanted, Learner& learner,
                     const std::string& save, const Output& output) {
  std::error_code unknown;
  const bool saves = !save.empty() && !std::filesystem::exists(save, unknown);
  if (saves && !save_parameters(save, last, learner)) return output.fail(not_written(save));
  output.event({{"event", "over"}, {"step", last.step}, {"steps", wanted.steps}});
  output.say(fmt::format(
      "This run is already complete. To extend it, pass --steps with a total of more than {} "
      "steps.{}",
      optimizer_steps_at(last.plan, std::min(last.step, last.plan.steps - 1)),
      saves ? " The parameters were saved to " + save + "." : ""));
  return 0;
}

// With --resume, an option that is left out keeps the checkpoint's value.
Result<RunPlan> wanted_plan(const RunOptions& options, const Checkpoint* from, Learner& learner) {
  const auto grid = first_grid(options);
  if (!grid) return grid.error();
  const ParticipationOptions& own = options.participation;
  const bool inherits = from != nullptr && !options.resume.empty();
  RunPlan plan = inherits ? with_given_options(from->plan, own.plan, *own.command)
                          : training_plan(options, *grid, learner);
  plan.members_to_begin = options.wait_for;
  if (own.command->count("--steps") > 0) {
    plan.steps = steps_for(plan, options.steps);
  } else if (inherits && plan.steps > 0) {
    plan.steps = steps_for(plan, optimizer_steps_at(from->plan, plan.steps - 1));
  }
  return plan;
}

void take_owners_length(RunPlan& plan, const Invite& invite, const std::string& folder,
                        const Output& output) {
  const std::uint64_t steps = owners_terms(invite, folder).length.steps;
  if (steps == 0 || steps_for(plan, steps) == plan.steps) return;
  plan.steps = steps_for(plan, steps);
  output.say(fmt::format("The owner has set the run's length to {} steps.", steps));
}

Result<Peer> open_peer(Course course, const RunOptions& options, const Output& output) {
  const ParticipationOptions& own = options.participation;
  course.overtakes = course.overtakes || !options.resume.empty();
  // No helper's checkpoint replaces the one that the user has chosen.
  if (!options.resume.empty()) course.saved_step = std::numeric_limits<std::uint64_t>::max();
  Entry entry{.options = own.peer, .while_waiting = telling_waits(output)};
  entry.options.orders_folder = own.training.checkpoints;
  if (own.command->count(std::string("--") + adopted_setting) == 0) {
    entry.adopted_settings = {adopted_setting};
  }
  auto peer = enter(course, entry);
  if (!course.invite) return peer;
  if (!peer) return with_preferred_names(peer.error());
  output.say(how_it_began(*peer, course.step, own.training.checkpoints));
  return peer;
}

// A folder that is only resumed from stays as it is.
Result<void> fit_to_run(Assignment& assignment, const Peer& peer, const RunOptions& options) {
  auto agreed = run_settings_from(peer.plan().settings);
  if (!agreed) return agreed.error();
  assignment.settings = *std::move(agreed);
  if (!assignment.from) return {};
  if (!options.resume.empty()) assignment.from->run = peer.run();  // the user vouches for it
  const std::string& folder = options.participation.training.checkpoints;
  std::error_code unknown;
  const bool is_its_folder =
      options.resume.empty() || std::filesystem::equivalent(options.resume, folder, unknown);
  auto fitted = fit_checkpoint(*assignment.from, peer, 0, is_its_folder ? folder : "");
  if (fitted || fitted.error().cause() != ErrorCause::checkpoint_ahead) return fitted;
  return Error(fitted.error().code(),
               fitted.error().message() +
                   " Pass another folder with --checkpoints, or continue from it with --resume " +
                   folder + ".");
}

}  // namespace

int enter_run(const RunOptions& options, const std::optional<Invite>& premade,
              std::optional<Checkpoint> from, const Output& output, const Interrupt& interrupt) {
  const ParticipationOptions& own = options.participation;
  const std::string& source = options.resume.empty() ? own.training.checkpoints : options.resume;
  const OwnData& data = own.training.data;
  const auto learner = from ? make_learner_for(from->plan.model, own.settings, data, source)
                            : make_learner(own.settings, data);
  if (!learner) return output.fail(learner.error());
  if (from) from->plan.settings = to_text(own.settings);  // the caller has compared them
  const Checkpoint* const last = from ? &*from : nullptr;
  auto plan = wanted_plan(options, last, **learner);
  if (plan && premade) take_owners_length(*plan, *premade, own.training.checkpoints, output);
  const auto course = plan ? course_from(source, {*plan, 0, premade, last}) : plan.error();
  if (!course) return output.fail(course.error());
  if (from && course->action == Course::Action::finished) {
    return end_what_is_over(*from, course->plan, **learner, own.training.save, output);
  }
  if (course->has_changes) output.say(course->reason);
  const auto lock = FolderLock::take(own.training.checkpoints);
  auto peer = lock ? open_peer(*course, options, output) : lock.error();
  if (!peer) return output.fail(peer.error());
  Assignment assignment{learner->get(), own.settings, std::move(from)};
  if (auto fits = fit_to_run(assignment, *peer, options); !fits) return output.fail(fits.error());
  return take_part(*peer, std::move(assignment), own, output, interrupt);
}

int run_with_premade(RunOptions options, const Invite& invite, const Output& output,
                     const Interrupt& interrupt) {
  ParticipationOptions& own = options.participation;
  auto newest = newest_in(own.training.checkpoints, invite, output);
  if (!newest) return output.fail(newest.error());
  std::optional<Checkpoint> from = *std::move(newest);
  const auto settings = from ? settings_to_continue(from->plan, own) : own.settings;
  if (!settings) return output.fail(settings.error());
  own.settings = *settings;
  return enter_run(options, invite, std::move(from), output, interrupt);
}

}  // namespace moshpit
