// moshpit run with a pre-made invite: joins, resumes or starts the run, whichever is due.
#include <fmt/format.h>
#include <optional>
#include <string>
#include <utility>

#include "app/commands/resume_check.hpp"
#include "app/commands/run.hpp"
#include "app/options/aliases.hpp"
#include "app/system/folder_lock.hpp"
#include "moshpit/meeting.hpp"

namespace moshpit {
namespace {

// A damaged folder does not stop the machine, because another one may have a good checkpoint.
std::optional<Checkpoint> newest_in(const std::string& folder, const Output& output) {
  if (folder.empty()) return std::nullopt;
  auto loaded = load_newest_checkpoint(folder);
  if (!loaded) {
    // The message goes on after the folder's name if the folder has damaged checkpoints.
    const std::string& why = loaded.error().message();
    if (!why.ends_with(folder + ".")) output.warn(why);
    return std::nullopt;
  }
  for (const std::string& skipped : loaded->skipped) output.warn(skipped);
  return std::move(loaded->checkpoint);
}

// The plan has the names that options had in 0.1.0.
Error with_preferred_names(const Error& error) {
  std::string message = error.message();
  for (const RunSetting& one : run_settings()) {
    const std::size_t at = message.find(" " + one.name + " is ");
    if (at != std::string::npos) message.replace(at + 1, one.name.size(), preferred_name(one.name));
  }
  return Error(error.code(), message);
}

std::string how_it_began(const Peer& peer, std::uint64_t own_step, const std::string& folder) {
  if (!peer.started_the_run()) {
    return fmt::format("Joined the run at averaging step {}.", peer.newest_step());
  }
  if (own_step == 0) return "Started the run.";
  return fmt::format("Resumed the run from averaging step {} in {}.", own_step, folder);
}

}  // namespace

int meet_and_train(const ParticipationOptions& options, const Invite& invite, const RunPlan& plan,
                   Assignment assignment, const Output& output, const Interrupt& interrupt) {
  Arrival arrival{.plan = plan, .checkpoint_step = assignment.from ? assignment.from->step : 0};
  if (options.command->count(std::string("--") + adopted_setting) == 0) {
    arrival.adopted_settings = {adopted_setting};
  }
  auto peer = meet(invite, arrival, options.peer, telling_waits(output));
  if (!peer) return output.fail(with_preferred_names(peer.error()));
  auto agreed = run_settings_from(peer->plan().settings);
  if (!agreed) return output.fail(agreed.error());
  assignment.settings = *std::move(agreed);
  output.say(how_it_began(*peer, arrival.checkpoint_step, options.training.checkpoints));
  return take_part(*peer, std::move(assignment), options, output, interrupt);
}

int run_with_premade(RunOptions options, const Invite& invite, const Output& output,
                     const Interrupt& interrupt) {
  ParticipationOptions& own = options.participation;
  const std::string& folder = own.training.checkpoints;
  const auto lock = FolderLock::take(folder);
  if (!lock) return output.fail(lock.error());
  std::optional<Checkpoint> from = newest_in(folder, output);
  if (auto problem = from ? problem_with_origin(*from, invite, folder) : std::nullopt) {
    return output.fail(*problem);
  }
  const auto settings = from ? settings_to_continue(from->plan, own) : own.settings;
  if (!settings) return output.fail(settings.error());
  own.settings = *settings;
  const auto learner =
      from ? make_learner_for(from->plan.model, *settings, own.training.data, folder)
           : make_learner(*settings, own.training.data);
  if (!learner) return output.fail(learner.error());
  const auto grid = first_grid(options);
  if (!grid) return output.fail(grid.error());
  RunPlan plan = training_plan(options, *grid, **learner);
  plan.members_to_begin = options.wait_for;
  if (from) {
    auto resumed = plan_to_continue(from->plan, plan, folder);
    if (!resumed) return output.fail(resumed.error());
    plan = from->plan = *std::move(resumed);
    if (from->step >= plan.steps) {
      return end_what_is_over(*from, **learner, own.training.save, output);
    }
  }
  Assignment assignment{learner->get(), *settings, std::move(from)};
  return meet_and_train(own, invite, plan, std::move(assignment), output, interrupt);
}

}  // namespace moshpit
