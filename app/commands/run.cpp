// moshpit run: starts a run and is its first member.
#include "app/commands/run.hpp"

#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "app/commands/commands.hpp"
#include "app/commands/join.hpp"
#include "app/options/idle_options.hpp"
#include "app/options/layers.hpp"
#include "app/options/mode_option.hpp"
#include "app/system/folder_lock.hpp"
#include "app/training/run_length.hpp"
#include "app/training/training_files.hpp"
#include "app/training/way_back.hpp"

namespace moshpit {
namespace {

constexpr const char* old_ones_go =
    "Its own checkpoints go into the same folder, where only the newest stay (--keep): to keep the "
    "old ones name another folder with --checkpoints.";

// Whom a run is made for where nobody says it.
constexpr std::uint32_t usual_company = 8;
constexpr int most_peers = 1'000'000;  // for whom anybody may ask

// No failure: whoever starts again whatever ended is done. What it was to save is written now if it
// is not there.
int end_what_is_over(const Checkpoint& last, Learner& learner, const std::string& save,
                     const Output& output) {
  std::error_code unknown;
  const bool saves = !save.empty() && !std::filesystem::exists(save, unknown);
  if (saves && !save_parameters(save, last, learner)) return output.fail(not_written(save));
  output.event({{"event", "over"}, {"step", last.step}, {"steps", last.plan.steps}});
  output.say(fmt::format(
      "This training has made all its steps: to go on, name more than {} in all with --steps.{}",
      work_in(last.plan, last.step), saves ? " Its parameters are in " + save + " now." : ""));
  return 0;
}

// A run that trains: anew, or on from a checkpoint, whose plan it takes.
int start_training(const RunOptions& options, std::optional<Checkpoint> from, const Output& output,
                   const Interrupt& interrupt) {
  const RunSettings& settings = options.participation.settings;
  const OwnData& data = options.participation.training.data;
  const auto learner = from ? make_learner_for(from->plan.model, settings, data, options.resume)
                            : make_learner(settings, data);
  if (!learner) return output.fail(learner.error());
  const auto grid = first_grid(options);
  if (!grid) return output.fail(grid.error());
  if (from && options.participation.command->count("--steps") > 0) {
    from->plan.steps = steps_for(from->plan, options.steps);
  }
  RunPlan plan = from ? from->plan : training_plan(options, *grid, **learner);
  plan.members_to_begin = options.wait_for;
  if (from && plan.steps > 0 && from->step >= plan.steps) {
    return end_what_is_over(*from, **learner, options.participation.training.save, output);
  }
  const auto folder = FolderLock::take(options.participation.training.checkpoints);
  if (!folder) return output.fail(folder.error());
  auto peer = Peer::start_run(std::move(plan), options.participation.peer, from ? from->step : 0);
  if (!peer) return output.fail(peer.error());
  return take_part(*peer, {learner->get(), settings, std::move(from)}, options.participation,
                   output, interrupt);
}

int resume_run(RunOptions options, const Output& output, const Interrupt& interrupt) {
  std::error_code unknown;
  if (!std::filesystem::is_directory(options.resume, unknown)) {
    return output.fail(Error(ErrorCode::io, "There is no folder " + options.resume +
                                                ": name the one that --checkpoints wrote to."));
  }
  auto loaded = load_newest_checkpoint(options.resume);
  if (!loaded) return output.fail(loaded.error());
  for (const std::string& skipped : loaded->skipped) output.say(skipped);
  auto settings = run_settings_from(loaded->checkpoint.plan.settings);
  if (!settings) return output.fail(settings.error());
  const std::string conflict = difference(*settings, options.participation.settings,
                                          settings_given(*options.participation.command));
  if (!conflict.empty()) {
    return output.fail(
        Error(ErrorCode::incompatible,
              "The checkpoint's " + conflict + ": leave your settings out to go on with its own."));
  }
  const RunPlan& plan = loaded->checkpoint.plan;
  output.say(fmt::format(
      "going on from averaging step {} of {}, with the plan that it had: {} on the grid {}. This "
      "is a run of its own: if others still train, join them instead.",
      loaded->checkpoint.step, loaded->file, name_of(plan.mode), plan.grid.text()));
  if (options.participation.training.checkpoints == options.resume) output.say(old_ones_go);
  options.participation.settings = *std::move(settings);
  return start_training(options, std::move(loaded->checkpoint), output, interrupt);
}

int start_averaging_check(const RunOptions& options, const Output& output,
                          const Interrupt& interrupt) {
  const auto grid = first_grid(options);
  if (!grid) return output.fail(grid.error());
  RunPlan plan = averaging_check_plan(*grid);
  plan.codec = options.participation.plan.codec;
  plan.members_to_begin = options.wait_for;
  auto peer = Peer::start_run(plan, options.participation.peer);
  if (!peer) return output.fail(peer.error());
  return take_part(*peer, Assignment(), options.participation, output, interrupt);
}

// With --resume the checkpoint says what is trained.
bool asks_for_torch(const RunOptions& options) {
  if (options.resume.empty()) return needs_torch(options.participation.settings);
  const auto last = load_newest_checkpoint(options.resume);
  if (!last) return false;  // which is told later
  const auto settings = run_settings_from(last->checkpoint.plan.settings);
  return settings && needs_torch(*settings);
}

// What this machine has of that run.
std::optional<Checkpoint> own_checkpoint(const std::string& folder, const RunId& run) {
  auto loaded = load_newest_checkpoint(folder);
  if (!loaded || loaded->checkpoint.run != run) return std::nullopt;
  return std::move(loaded->checkpoint);
}

// Where this machine has the run itself, another one is refused the folder.
std::string how_to_begin_at_once(const ParticipationOptions& options, const RunId& run) {
  const std::string& folder = options.training.checkpoints;
  if (options.command->count("--resume") == 0 && own_checkpoint(folder, run)) {
    return "If nobody else trains any more, 'moshpit run --resume " + folder +
           "' goes on at once from what this machine has";
  }
  return "To begin another one at once, remove " + options.peer.identity + ".peers";
}

// A machine that was taken away and starts as it did before belongs to a run that may go on without
// it. Nothing if it does not.
Result<std::optional<Invite>> run_without_it(const ParticipationOptions& options,
                                             const Output& output) {
  using Found = std::optional<Invite>;
  PeerOptions peer = options.peer;
  peer.comes_back = true;
  Found invite = last_invite_of(run_asked_for(*options.command), peer.identity);
  if (!invite) return Found();
  output.say(
      "looking whether the run that this command was in still goes on: while nobody answers it "
      "waits, for 90 s at most. " +
      how_to_begin_at_once(options, invite->run));
  const auto run = look_at_run(*invite, std::move(peer));
  const auto is_there = still_goes_on(run, options.peer.identity);
  if (!is_there) return is_there.error();
  if (!*is_there) {
    output.say("It is over, or cannot be reached from here, and another one begins.");
    return Found();
  }
  output.event({{"event", "comeback"}, {"invite", invite->text()}});
  output.say(
      "It does, and this machine goes back to it. To start another one, name another "
      "--identity.");
  return invite;
}

int start_run(RunOptions options) {
  const Output output(options.participation.json);
  const Interrupt interrupt;
  const PeerOptions& peer = options.participation.peer;
  if (peer.outbound_only && peer.advertise.empty()) {
    return output.fail(Error(ErrorCode::invalid_argument,
                             "Nobody could join a run whose first peer accepts no connections: "
                             "start it where others can connect, and join from here."));
  }
  if (options.participation.check.enabled) return start_averaging_check(options, output, interrupt);
  // First of all, or both programs would wait for a run that is gone.
  if (!has_torch() && asks_for_torch(options)) return output.fail(become_torch_program());
  auto before = run_without_it(options.participation, output);
  if (!before) return output.fail(before.error());
  TrainingOptions& training = options.participation.training;
  if (training.checkpoints.empty()) training.checkpoints = options.resume;
  if (*before) {
    auto own = own_checkpoint(training.checkpoints, (*before)->run);
    return join_run(options.participation, **std::move(before), std::move(own), output, interrupt);
  }
  RunSettings& settings = options.participation.settings;
  settings = completed(settings, settings_given(*options.participation.command), training.batch);
  for (const std::string& sentence : idle_options(options)) output.say(sentence);
  if (!options.resume.empty()) return resume_run(std::move(options), output, interrupt);
  return start_training(options, std::nullopt, output, interrupt);
}

}  // namespace

Result<Grid> first_grid(const RunOptions& options) {
  if (!options.grid.empty()) return Grid::parse(options.grid);
  const std::uint32_t awaited = options.wait_for > 0 ? options.wait_for : usual_company;
  return Grid::fitting(options.expect.value_or(awaited), options.group);
}

RunPlan training_plan(const RunOptions& options, const Grid& grid, Learner& learner) {
  const PlanOptions& chosen = options.participation.plan;
  RunPlan plan = with_options(plan_for(learner.trained(chosen.mode), chosen.mode), chosen);
  plan.grid = grid;
  if (options.grid.empty()) plan.largest_group = options.group;
  plan.model = learner.name();
  plan.settings = to_text(options.participation.settings);
  plan.steps = steps_for(plan, options.steps);
  return plan;
}

void declare_run_options(CLI::App& command, RunOptions& options) {
  CLI::Option* grid = command.add_option(
      "--grid", options.grid,
      "Grid of the run, as 8, 3x3 or 2x2x2; without it, always the one that fits");
  command
      .add_option("--expect", options.expect,
                  "Peers that will come, about: the run begins on a grid for them, and waits for "
                  "nobody. Without it, as many as --wait-for says, or 8")
      ->check(CLI::Range(1, most_peers))
      ->excludes(grid);
  command
      .add_option("--group", options.group,
                  "Peers of a full group, which average at a time; where few accept connections, "
                  "up to twice as many")
      ->capture_default_str()
      ->check(CLI::Range(2u, following_group_limit))
      ->excludes(grid);
  command
      .add_option("--steps", options.steps,
                  "Local steps of a peer that misses no averaging step, and on to the end of one: "
                  "slow and late peers make fewer until the run ends; in a "
                  "collective run, steps of all together, and with "
                  "--period-seconds so many periods")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000'000));
  declare_plan_options(command, options.participation.plan);
  command.add_option("--resume", options.resume,
                     "Go on from the newest checkpoint in this folder, with its plan; others join "
                     "as ever. Without --checkpoints its own go there too, and only the newest "
                     "stay (--keep)");
  command
      .add_option("--wait-for", options.wait_for,
                  "Members that must have joined before the first step; all who join wait for as "
                  "many, until the run has begun")
      ->check(CLI::Range(0, most_peers))
      ->group(this_machine);  // with another number it is the same run
  declare_participation(command, options.participation);
}

void declare_run(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<RunOptions>();
  CLI::App* command = program.add_subcommand("run", "Start a run and print how to join it");
  declare_run_options(*command, *options);
  command->footer(
      "Examples:\n"
      "  moshpit run --data fashion-mnist --grid 4x4\n"
      "  moshpit run --listen 0.0.0.0:4000 --identity peer.key   reachable from other machines");
  declare_layers(*command, options->file);
  command->callback([options, &exit_code] { exit_code = start_run(*options); });
}

}  // namespace moshpit
