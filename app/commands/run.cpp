// moshpit run: starts a run and is its first member.
#include "app/commands/run.hpp"

#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/commands/join.hpp"
#include "app/commands/resume_check.hpp"
#include "app/options/aliases.hpp"
#include "app/options/idle_options.hpp"
#include "app/options/layers.hpp"
#include "app/options/mode_option.hpp"
#include "app/training/training_files.hpp"
#include "app/training/way_back.hpp"

namespace moshpit {
namespace {

constexpr const char* old_ones_go =
    "New checkpoints go into the same folder, which keeps only the newest (--keep). To keep the "
    "old ones, pass another folder with --checkpoints.";

constexpr const char* starts_a_new_run =
    " This starts a new run; if other peers are still training, join them instead.";

// Whom a run is made for where nobody says it.
constexpr std::uint32_t usual_company = 8;
constexpr int most_peers = 1'000'000;  // for whom anybody may ask

// A run that has diverged needs a lower learning rate.
void change_on_resume(const RunPlan& plan, RunSettings& settings,
                      const ParticipationOptions& options, const Output& output) {
  if (options.command->count("--rate") > 0 && settings.rate != options.settings.rate) {
    output.say(fmt::format("--lr changes from {} to {}, also for the peers that join.",
                           settings.rate, options.settings.rate));
    settings.rate = options.settings.rate;
  }
  for (const PlanOption& one : plan_options()) {
    if (one.counts_in(plan.mode) || options.command->count("--" + one.name) == 0) continue;
    output.say(fmt::format("--{} is ignored: the checkpoint's mode is {}.",
                           preferred_name(one.name), name_of(plan.mode)));
  }
}

int resume_run(RunOptions options, const Output& output, const Interrupt& interrupt,
               const std::optional<Invite>& premade = {}) {
  auto loaded = checkpoint_to_resume(options.resume);
  if (!loaded) return output.fail(loaded.error());
  for (const std::string& skipped : loaded->skipped) output.warn(skipped);
  auto settings = settings_to_resume(loaded->checkpoint.plan, options.participation);
  if (!settings) return output.fail(settings.error());
  RunPlan& plan = loaded->checkpoint.plan;
  output.say(
      fmt::format("Resuming from averaging step {} of {}, with its settings: mode {}, grid {}.{}",
                  loaded->checkpoint.step, loaded->file, name_of(plan.mode), plan.grid.text(),
                  premade ? "" : starts_a_new_run));
  change_on_resume(plan, *settings, options.participation, output);
  if (options.participation.training.checkpoints == options.resume) output.say(old_ones_go);
  options.participation.settings = *std::move(settings);
  return enter_run(options, premade, std::move(loaded->checkpoint), output, interrupt);
}

int start_averaging_check(const RunOptions& options, const std::optional<Invite>& invite,
                          const Output& output, const Interrupt& interrupt) {
  const auto grid = first_grid(options);
  if (!grid) return output.fail(grid.error());
  RunPlan plan = averaging_check_plan(*grid);
  plan.codec = options.participation.plan.codec;
  plan.members_to_begin = options.wait_for;
  const PeerOptions& own = options.participation.peer;
  auto peer = invite ? meet(*invite, {.plan = plan}, own, telling_waits(output))
                     : Peer::start_run(plan, own);
  if (!peer) return output.fail(peer.error());
  return take_part(*peer, Assignment(), options.participation, output, interrupt);
}

// With --resume the checkpoint says what is trained.
bool asks_for_torch(const RunOptions& options) {
  if (options.resume.empty()) return needs_torch(options.participation.settings);
  const auto last = load_newest_checkpoint(options.resume);
  if (!last) return needs_torch(options.participation.settings);  // any error is told later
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
    return "If no other peer is training, 'moshpit run --resume " + folder +
           "' resumes immediately from this machine's checkpoint.";
  }
  return "To start a new run immediately, delete " + options.peer.identity + ".peers";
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
  output.say("Checking whether this command's previous run is still active, for up to 90 s. " +
             how_to_begin_at_once(options, invite->run));
  const auto run = look_at_run(*invite, std::move(peer), output);
  const auto is_there = still_goes_on(run, options.peer.identity);
  if (!is_there) return is_there.error();
  if (!*is_there) {
    output.say("The previous run has finished or is unreachable. Starting a new run.");
    return Found();
  }
  output.event({{"event", "comeback"}, {"invite", invite->text()}});
  output.say(
      "The previous run is still active, so this peer rejoins it. To start a new run instead, use "
      "another --identity.");
  return invite;
}

void complete_settings(RunOptions& options, const Output& output) {
  ParticipationOptions& own = options.participation;
  own.settings = completed(own.settings, settings_given(*own.command), own.training.batch);
  for (const std::string& sentence : idle_options(options)) output.say(sentence);
}

// Only a pre-made invite can start a run. With any other, this is `moshpit join`.
int run_with_invite(RunOptions options, Invite invite, const Output& output,
                    const Interrupt& interrupt) {
  const std::string& folder = options.participation.training.checkpoints;
  if (!is_premade(invite)) {
    auto own = own_checkpoint(folder, invite.run);
    return join_run(options.participation, std::move(invite), std::move(own), output, interrupt);
  }
  if (auto problem = problem_with_resume(options.resume, folder)) return output.fail(*problem);
  complete_settings(options, output);
  int exit_code = Output::enter_again;
  if (!options.resume.empty()) exit_code = resume_run(options, output, interrupt, invite);
  while (exit_code == Output::enter_again) {
    exit_code = run_with_premade(options, invite, output, interrupt);
  }
  return exit_code;
}

int start_run(RunOptions options) {
  const Output output(options.participation.json);
  const Interrupt interrupt;
  const bool checks = options.participation.check.enabled;
  // First of all, or both programs would read the invite, and wait for a run that is gone.
  if (!checks && !has_torch() && asks_for_torch(options))
    return output.fail(become_torch_program());
  auto invite = invite_to_run_with(options);
  if (!invite) return output.fail(invite.error());
  const PeerOptions& peer = options.participation.peer;
  if (!*invite && peer.outbound_only && peer.advertise.empty()) {
    return output.fail(
        Error(ErrorCode::invalid_argument,
              "The first peer must accept incoming connections, so it cannot be --outbound-only. "
              "Start the run on a reachable machine, and join it from here."));
  }
  if (checks) return start_averaging_check(options, *invite, output, interrupt);
  TrainingOptions& training = options.participation.training;
  if (training.checkpoints.empty()) training.checkpoints = options.resume;
  if (*invite) return run_with_invite(std::move(options), **std::move(invite), output, interrupt);
  auto before = run_without_it(options.participation, output);
  if (!before) return output.fail(before.error());
  if (*before) {
    auto own = own_checkpoint(training.checkpoints, (*before)->run);
    return join_run(options.participation, **std::move(before), std::move(own), output, interrupt);
  }
  complete_settings(options, output);
  if (!options.resume.empty()) return resume_run(std::move(options), output, interrupt);
  return enter_run(options, std::nullopt, std::nullopt, output, interrupt);
}

}  // namespace

Result<std::optional<Invite>> invite_to_run_with(const RunOptions& options) {
  auto invite = given_invite("", options.participation.invite_file);
  if (!invite) return invite;
  const std::optional<Invite>& given = *invite;
  if (!given || (!is_premade(*given) && !options.resume.empty())) return std::optional<Invite>();
  if (const auto allowed = check_full_access(*given); !allowed) return allowed.error();
  return given;
}

std::uint32_t largest_group(const RunOptions& options) {
  constexpr std::uint32_t usual = 16;
  if (!options.grid.empty()) return 0;
  const RunPlan preset = plan_for({}, options.participation.plan.mode);
  return options.group.value_or(std::max(usual, preset.largest_group));
}

Result<Grid> first_grid(const RunOptions& options) {
  if (!options.grid.empty()) return Grid::parse(options.grid);
  const std::uint32_t awaited = options.wait_for > 0 ? options.wait_for : usual_company;
  return Grid::fitting(options.expect.value_or(awaited), largest_group(options));
}

RunPlan training_plan(const RunOptions& options, const Grid& grid, Learner& learner) {
  const PlanOptions& chosen = options.participation.plan;
  RunPlan plan = with_options(plan_for(learner.trained(chosen.mode), chosen.mode), chosen);
  plan.grid = grid;
  plan.largest_group = largest_group(options);
  plan.model = learner.name();
  plan.settings = to_text(options.participation.settings);
  plan.steps = steps_for(plan, options.steps);
  return plan;
}

void declare_run_options(CLI::App& command, RunOptions& options) {
  CLI::Option* grid = command.add_option(
      "--grid", options.grid,
      "Fixed layout of the averaging groups: 3x3 is 2 rounds in groups of 3, for 9 peers; 8 is 1 "
      "round in a group of 8 (default: adapts to the number of peers)");
  command
      .add_option("--expect", options.expect,
                  "Expected number of peers. It sizes the initial grid and does not delay the "
                  "start (default: --min-peers, or 8)")
      ->check(CLI::Range(1, most_peers))
      ->excludes(grid);
  command
      .add_option(
          "--group", options.group,
          "Most peers that average together in one round. With more peers, the run uses several "
          "groups and rounds. A group may be twice as large if most peers are behind NAT (default: "
          "16; auto mode ignores it)")
      ->check(CLI::Range(2u, following_group_limit))
      ->excludes(grid);
  command
      .add_option("--steps", options.steps,
                  "Length of the run, in optimizer steps per peer, rounded up to a whole --period; "
                  "slow and late peers make fewer. It counts shared steps in collective mode, and "
                  "periods with --period-seconds")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000'000));
  declare_plan_options(command, options.participation.plan);
  command.add_option("--resume", options.resume,
                     "Resume from the newest good checkpoint in this folder, with its settings; "
                     "--steps, --lr and the options of averaging may change. New "
                     "checkpoints go there too, unless you pass --checkpoints");
  command
      .add_option(spellings("wait-for"), options.wait_for,
                  "Wait for this many peers before training starts")
      ->check(CLI::Range(0, most_peers))
      ->group(this_machine);  // with another number it is the same run
  declare_participation(command, options.participation);
}

void declare_run(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<RunOptions>();
  CLI::App* command = program.add_subcommand(
      "run", "Start a training run, or take part in that of a pre-made invite");
  declare_run_options(*command, *options);
  command->footer(
      "Examples:\n"
      "  moshpit run --data ./fashion-mnist --min-peers 2 --save model.bin\n"
      "  moshpit run --listen 0.0.0.0:4000 --identity peer.key   reachable from other machines\n"
      "  moshpit run --invite-file run.invite --checkpoints ckpt   joins, resumes or starts");
  declare_layers(*command, options->file);
  command->callback([options, &exit_code] { exit_code = start_run(*options); });
}

}  // namespace moshpit
