#include "app/commands/participation.hpp"

#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "app/options/number_range.hpp"
#include "app/system/known_host.hpp"
#include "app/training/isolation.hpp"
#include "app/training/training_files.hpp"
#include "app/training/way_back.hpp"
#include "app/web/page_option.hpp"
#include "peer/listening.hpp"

namespace moshpit {

void declare_bandwidth_limit(CLI::App& command, BandwidthLimit& limit, const std::string& name,
                             const std::string& whose) {
  const auto parse = [&limit, name](const std::string& text) {
    const auto parsed = BandwidthLimit::parse(text);
    if (!parsed) throw CLI::ValidationError(name, parsed.error().message());
    limit = *parsed;
  };
  command.add_option_function<std::string>(
      name, parse,
      "UP/DOWN of " + whose + " in bytes a second, as 10M/50M (M: a million; 0: no limit)");
}

void declare_run_settings(CLI::App& command, RunSettings& settings) {
  for (const RunSetting& one : run_settings()) {
    const auto bind = [&](auto field) {
      command.add_option("--" + one.name, settings.*field, one.help)->capture_default_str();
    };
    std::visit(bind, one.field);
  }
}

namespace {

void tell_how_to_join(const Peer& peer, const Invite& invite, const ParticipationOptions& options,
                      const Output& output) {
  output.say("Others join with:\n  " + join_command(invite, options.training) +
             (options.check.enabled ? " --check-averaging" : ""));
  // From where others can join is up to whoever starts the run.
  const Reach reach = peer.started_the_run() ? reach_of(invite) : Reach::anywhere;
  if (reach == Reach::machine) {
    output.say("on this machine; to let others in, start the run with --listen 0.0.0.0:PORT");
  } else if (reach == Reach::network) {
    output.say(
        "in this network; to let others in, start the run with --advertise HOST:PORT, where this "
        "machine is reached from outside");
  }
  const std::string& advertised = options.peer.advertise;
  if (!advertised.empty() && !is_known_host(advertised)) {
    output.say("this machine finds no host for --advertise " + advertised +
               ", and others may not either: name the address where they reach this machine");
  }
  output.say("");
}

}  // namespace

std::vector<std::string> settings_given(const CLI::App& command) {
  std::vector<std::string> given;
  for (const RunSetting& one : run_settings()) {
    if (command.count("--" + one.name) > 0) given.push_back(one.name);
  }
  return given;
}

std::string run_asked_for(const CLI::App& command) {
  std::string asked = command.get_name();
  for (const CLI::Option* option : command.get_options()) {
    const bool matters = option->get_configurable() && option->get_group() != this_machine;
    if (!matters || option->count() == 0) continue;
    asked += "\n" + option->get_name() + " " + CLI::detail::join(option->results());
  }
  return asked;
}

void declare_participation(CLI::App& command, ParticipationOptions& options) {
  options.command = &command;
  declare_run_settings(command, options.settings);
  command.option_defaults()->group(this_machine);
  command.add_option(
      "--data", options.training.data.folder,
      "Folder of images: IDX files (the MNIST format), CIFAR-10, or pictures in train/CLASS/ and "
      "val/CLASS/; for albert a file or folder of text; without it, drawn digits");
  command.add_option("--shard", options.training.data.shard, "Which part of the training set: I/N")
      ->capture_default_str();
  command.add_option("--pieces", options.training.data.pieces,
                     "albert: file with the pieces of words, made if it is not there; if it is, "
                     "nothing is learnt, which saves time, and --vocabulary does not count. Peers "
                     "that have the same one may each train on a text of their own");
  command.add_option("--batch", options.training.batch, "Examples in a local step")
      ->capture_default_str()
      ->check(CLI::Range(1, 65536));
  command
      .add_option("--micro-batch", options.training.micro_batch,
                  "Examples computed at a time, where a whole batch needs too much memory or takes "
                  "so long that others would wait; gradients are added up")
      ->check(CLI::Range(1, 65536));
  command
      .add_option(
          "--effort", options.training.effort,
          "Share of one core that computing takes, as on a slower machine: the rest is left to "
          "whatever else this one does. With 1, models of LibTorch take all cores")
      ->capture_default_str()
      ->check(number_from(0.01, 1.0));
  command.add_option(
      "--save", options.training.save,
      "File for the final parameters, then running statistics, as little-endian fp32: of mlp for "
      "each pixel its weights to all hidden units, the biases of those, for each hidden unit its "
      "weights to all classes, and the biases of those; of LibTorch's models in the order of "
      "parameters() and of buffers() that are fp32. The pieces of words of an albert go into "
      "FILE.pieces");
  command.add_option("--checkpoints", options.training.checkpoints,
                     "Folder for checkpoints, from which 'moshpit run --resume' goes on. The "
                     "pieces of words of an albert go into its file 'pieces'");
  command
      .add_option("--checkpoint-seconds", options.training.checkpoint_seconds,
                  "Time between two of them")
      ->capture_default_str()
      ->check(number_from(0.0, 1e9));
  command.add_option("--keep", options.training.keep, "So many of them are kept")
      ->capture_default_str()
      ->check(CLI::Range(1, 1000));
  command.add_option(
      "--listen", options.peer.listen,
      "HOST:PORT where others dial this peer; 0.0.0.0: at all addresses of this "
      "machine, [::]: at those of IPv6, too; port 0: any. Without it and --advertise, "
      "any port: of all addresses for who joins other machines, else only of this one");
  command.add_option(
      "--advertise", options.peer.advertise,
      "HOST:PORT where others reach this peer, if its address is another one from outside. Without "
      "--listen it listens at that port, at all addresses of this machine");
  declare_bandwidth_limit(command, options.peer.bandwidth);
  command.add_flag("--outbound-only", options.peer.outbound_only, "Accept no connections");
  command.add_option("--identity", options.peer.identity,
                     "Key file, made on first use; without it, a new identity");
  command.add_option("--place", options.peer.place,
                     "Place on the grid; without it, or if the run has no such place, a free one");
  command.add_flag("--check-averaging", options.check.enabled,
                   "Average a random vector once instead of training");
  command.add_option("--check-index", options.check.index,
                     "With --check-averaging: seeds the vector");
  command.add_option("--check-weight", options.check.weight, "With --check-averaging: its weight")
      ->check(CLI::NonNegativeNumber);
  declare_page(command, options.page);
  command.add_flag("--json", options.json, "One JSON object a line");
  command.option_defaults()->group("Options");
}

int take_part(Peer& peer, Assignment assignment, const ParticipationOptions& options,
              const Output& output, const Interrupt& interrupt) {
  if (assignment.learner) {
    const auto problem = check_files(options.training, peer, peer.newest_step());
    if (problem) return output.fail(*problem);
  }
  const Invite invite = peer.invite();
  output.event({{"event", "member"},
                {"peer", peer.id().text()},
                {"invite", invite.text()},
                {"addresses", peer.snapshot().addresses},
                {"step", peer.snapshot().step}});
  Isolation isolation(peer, output);
  isolation.look();
  tell_how_to_join(peer, invite, options, output);
  std::optional<LivePage> page;
  if (!options.page.empty()) {
    auto opened = open_page(peer, options.page, output);
    if (!opened) return output.fail(opened.error());
    page = *std::move(opened);
  }
  WayBack way_back(peer, assignment.learner ? options.peer.identity : "",
                   run_asked_for(*options.command), output);
  if (assignment.learner) {
    const int exit_code =
        train(peer, std::move(assignment), options.training, isolation, output, interrupt);
    if (exit_code == 0) way_back.forget();
    return exit_code;
  }
  AveragingCheckOptions check = options.check;
  check.save = options.training.save;
  return check_averaging(peer, check, output, interrupt);
}

}  // namespace moshpit
