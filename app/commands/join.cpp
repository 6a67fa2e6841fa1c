// moshpit join: takes part in a run that somebody started.
#include "app/commands/join.hpp"

#include <memory>
#include <string>
#include <utility>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/options/help.hpp"
#include "app/options/layers.hpp"
#include "app/options/settings_file.hpp"
#include "app/system/folder_lock.hpp"
#include "app/training/way_back.hpp"
#include "moshpit/lifecycle.hpp"

namespace moshpit {
namespace {

struct JoinOptions {
  ParticipationOptions participation;
  std::string invite;
  std::string file;  // that settings were read from (layers.hpp)
};

// What the run says, unless this peer was told otherwise.
Result<RunSettings> agreed_settings(const ParticipationOptions& options, const RunPlan& plan) {
  auto settings = run_settings_from(plan.settings);
  if (!settings) return settings;
  std::string conflict = difference(*settings, options.settings, settings_given(*options.command));
  // Who comes back by `moshpit run` has the command that began the run, or that resumed it, which
  // may name what its plan does not have.
  const bool comes_back_by_run = options.command->get_name() == "run" && options.peer.comes_back;
  if (conflict.empty() && !comes_back_by_run) {
    conflict = difference(plan, options.plan, *options.command);
  }
  if (conflict.empty()) return settings;
  return Error(ErrorCode::incompatible,
               "This run's " + conflict + ". Remove your setting to join with the run's.");
}

// Goes on as the program with LibTorch if the run trains what this one cannot. Only whoever may
// have to looks first.
Result<void> become_what_the_run_needs(const PeerOptions& peer, const Invite& invite,
                                       const Output& output) {
  if (has_torch() || !torch_program_is_there()) return {};
  const auto run = look_at_run(invite, peer, output);
  if (!run) return run.error();
  const auto settings = run_settings_from(run->plan.settings);
  if (!settings) return settings.error();
  if (needs_torch(*settings)) return become_torch_program();
  return {};
}

int check_averaging_with(const ParticipationOptions& options, const Invite& invite,
                         const Output& output, const Interrupt& interrupt) {
  const RunPlan plan = averaging_check_plan(Grid());
  const Arrival arrival{.model = plan.model, .elements = plan.elements};
  auto peer = meet(invite, arrival, options.peer, telling_waits(output));
  if (!peer) return output.fail(peer.error());
  return take_part(*peer, Assignment(), options, output, interrupt);
}

int take_part_in(const JoinOptions& options) {
  const Output output(options.participation.json);
  const Interrupt interrupt;
  // Without an invite before it, RUN.toml is the first argument. Layers has read it already.
  const std::string argument = names_a_config_file(options.invite) ? "" : options.invite;
  auto invite = required_invite(argument, options.participation.invite_file);
  if (!invite) return output.fail(invite.error());
  if (const auto allowed = check_full_access(*invite); !allowed)
    return output.fail(allowed.error());
  if (was_in(invite->run, options.participation.peer.identity)) {
    output.say("Rejoining this peer's previous run; waiting up to 90 s for an answer.");
  }
  int exit_code = Output::enter_again;
  while (exit_code == Output::enter_again) {
    exit_code = join_run(options.participation, *invite, std::nullopt, output, interrupt);
  }
  return exit_code;
}

// Of the options that a run is started with, those that say something else here.
void declare_what_the_run_has(CLI::App& command) {
  const auto mark = [&command](const std::string& name) {
    command.get_option("--" + name)->group(set_by_the_run)->default_str("");
  };
  for (const RunSetting& one : run_settings()) mark(one.name);
  for (const PlanOption& one : plan_options()) mark(one.name);
}

}  // namespace

Result<SeenRun> look_at_run(const Invite& invite, PeerOptions peer, const Output& output) {
  peer.observer = true;
  peer.place.reset();
  // Nobody needs to dial it, unless they look for it or it may be their meeting point.
  if (!peer.comes_back && !is_premade(invite)) {
    peer.outbound_only = true;
    peer.advertise.clear();
  }
  const auto looking = meet(invite, {}, peer, telling_waits(output));
  if (!looking) return looking.error();
  return SeenRun{looking->plan(), looking->newest_step()};
}

Result<bool> still_goes_on(const Result<SeenRun>& run, const std::string& identity) {
  if (run && run->is_over()) forget_way_back(identity);
  if (run) return !run->is_over();
  const ErrorCode code = run.error().code();
  if (code == ErrorCode::unreachable || code == ErrorCode::refused) return false;
  return run.error();
}

int join_run(ParticipationOptions options, Invite invite, std::optional<Checkpoint> own,
             const Output& output, const Interrupt& interrupt) {
  options.peer.comes_back = was_in(invite.run, options.peer.identity);
  options.peer.orders_folder = options.training.checkpoints;
  invite = with_way_back(std::move(invite), options.peer.identity);
  if (options.check.enabled) return check_averaging_with(options, invite, output, interrupt);
  const auto fits = become_what_the_run_needs(options.peer, invite, output);
  if (!fits) return output.fail(fits.error());
  const auto folder = FolderLock::take(options.training.checkpoints);
  if (!folder) return output.fail(folder.error());
  auto peer = meet(invite, {}, options.peer, telling_waits(output));
  if (!peer) return output.fail(peer.error());
  if (peer->owner_status().rollback > 0) {  // for its side effect on the folder
    [[maybe_unused]] const auto last = checkpoint_to_continue(invite, options.training.checkpoints);
  }
  const auto settings = agreed_settings(options, peer->plan());
  if (!settings) return output.fail(settings.error());
  const auto learner = make_learner_for(peer->plan().model, *settings, options.training.data,
                                        options.training.checkpoints);
  if (!learner) return output.fail(learner.error());
  return take_part(*peer, {learner->get(), *settings, std::move(own)}, options, output, interrupt);
}

void declare_join(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<JoinOptions>();
  CLI::App* command = program.add_subcommand("join", "Join a run and train");
  declare_invite_argument(*command, options->invite);
  declare_plan_options(*command, options->participation.plan);
  declare_participation(*command, options->participation);
  declare_what_the_run_has(*command);
  command->footer(
      "Examples:\n"
      "  moshpit join moshpit1:AbCd... --data ./fashion-mnist\n"
      "  moshpit join moshpit1:AbCd... --outbound-only   from behind NAT or a firewall");
  declare_layers(*command, options->file);
  command->callback([options, &exit_code] { exit_code = take_part_in(*options); });
}

}  // namespace moshpit
