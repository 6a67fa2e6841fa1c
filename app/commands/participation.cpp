#include "app/commands/participation.hpp"

#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "app/commands/given_invite.hpp"
#include "app/options/aliases.hpp"
#include "app/options/name_option.hpp"
#include "app/options/number_range.hpp"
#include "app/options/page_option.hpp"
#include "app/system/known_host.hpp"
#include "app/training/data_check.hpp"
#include "app/training/isolation.hpp"
#include "app/training/training_files.hpp"
#include "app/training/way_back.hpp"
#include "peer/listening.hpp"

namespace moshpit {

void declare_bandwidth_limit(CLI::App& command, BandwidthLimit& limit, const std::string& name,
                             const std::string& whose) {
  const auto parse = [&limit, name](const std::string& text) {
    const auto parsed = BandwidthLimit::parse(text);
    if (!parsed) throw CLI::ValidationError(name, parsed.error().message());
    limit = *parsed;
  };
  CLI::Option* option = command.add_option_function<std::string>(
      name, parse,
      "Upload and download limit of " + whose +
          " in bytes per second, such as 10M/50M (M is a million; 0 is unlimited). One rate sets "
          "both, and units such as 1.5MB or 100Mbit work too");
  option->type_name("UP/DOWN");
}

void declare_run_settings(CLI::App& command, RunSettings& settings) {
  for (const RunSetting& one : run_settings()) {
    const auto bind = [&](auto field) {
      command.add_option(spellings(one.name), settings.*field, one.help)->capture_default_str();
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
    output.say(
        "The invite works only on this machine. For other machines, start the run with --listen "
        "0.0.0.0:PORT.");
  } else if (reach == Reach::network) {
    output.say(
        "The invite works only in this local network. For other networks, start the run with "
        "--advertise HOST:PORT, this machine's public address.");
  }
  const std::string& advertised = options.peer.advertise;
  if (!advertised.empty() && !is_known_host(advertised)) {
    output.say("Warning: cannot resolve the host of --advertise " + advertised +
               ", so other peers may fail to connect. Check the host name.");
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
    // FILE.peers stores a digest of this text, so it has the names and the order of 0.1.0.
    const std::string name = option->nonpositional()
                                 ? "--" + original_name(option->get_lnames().front())
                                 : option->get_name();
    asked += "\n" + name + " " + CLI::detail::join(option->results());
  }
  return asked;
}

void declare_participation(CLI::App& command, ParticipationOptions& options) {
  options.command = &command;
  declare_run_settings(command, options.settings);
  command.option_defaults()->group(this_machine);
  command.add_option("--data", options.training.data.folder,
                     "Training data on this machine; nothing is downloaded. A folder of MNIST "
                     "(IDX) or CIFAR files, or of images in train/CLASS/ and val/CLASS/; for "
                     "albert, a text file or folder (default: synthetic digits)");
  command
      .add_option("--shard", options.training.data.shard,
                  "Split the data into N shards and train only on shard I, counted from 0 "
                  "(default: all the data)")
      ->capture_default_str();
  command.add_option(spellings("pieces"), options.training.data.pieces,
                     "albert: SentencePiece tokenizer file. If it is missing, moshpit trains one "
                     "on --data and writes it there; if it exists, --vocabulary is ignored. Peers "
                     "with different texts need copies of the same file");
  command.add_option("--batch", options.training.batch, "Batch size of this peer")
      ->capture_default_str()
      ->check(CLI::Range(1, 65536));
  command
      .add_option("--micro-batch", options.training.micro_batch,
                  "Gradient accumulation: compute a batch in parts of this many samples")
      ->check(CLI::Range(1, 65536));
  command
      .add_option(spellings("effort"), options.training.effort,
                  "Fraction of one CPU core to train with, from 0.01 to 1. At 1, LibTorch models "
                  "use all cores")
      ->capture_default_str()
      ->check(number_from(0.01, 1.0));
  command.add_option(
      "--save", options.training.save,
      "Write the final parameters and buffers as raw fp32 values, which torch.load cannot read "
      "(docs/reference/formats.md). ALBERT's tokenizer goes to FILE.pieces");
  command.add_option("--checkpoints", options.training.checkpoints,
                     "Write checkpoints for 'moshpit run --resume' to this folder. ALBERT's "
                     "tokenizer goes to DIR/pieces");
  command
      .add_option("--checkpoint-seconds", options.training.checkpoint_seconds,
                  "Seconds between checkpoints (default: 60, or more if copying the model takes "
                  "over a second)")
      ->check(number_from(0.0, 1e9));
  command.add_option("--keep", options.training.keep, "Number of checkpoints to keep")
      ->capture_default_str()
      ->check(CLI::Range(1, 1000));
  declare_invite_file(command, options.invite_file);
  command.add_option(
      "--listen", options.peer.listen,
      "Address to listen on. No HOST or 0.0.0.0 is all IPv4 interfaces, [::] adds IPv6, and port 0 "
      "is any free port (default: a meeting point's port, or any port; on localhost only unless "
      "the invite names another machine)");
  command.add_option("--advertise", options.peer.advertise,
                     "Public address of this peer, for NAT or port forwarding. Without --listen, "
                     "the peer listens on this port on all interfaces");
  declare_bandwidth_limit(command, options.peer.bandwidth);
  command.add_flag("--outbound-only", options.peer.outbound_only,
                   "Accept no incoming connections, for a peer behind NAT or a firewall");
  command.add_option("--identity", options.peer.identity,
                     "Private key file, created if missing. It lets a restarted peer rejoin its "
                     "run. Without it, a restarted 'moshpit run' starts a new run, and 'moshpit "
                     "join' needs an invite that still works (default: a temporary key)");
  command.add_option("--place", options.peer.place,
                     "Preferred position on the grid (default: any free one)");
  command.add_flag("--check-averaging", options.check.enabled,
                   "Average a random vector once instead of training");
  command.add_option("--check-index", options.check.index,
                     "With --check-averaging: seed of the vector");
  command
      .add_option("--check-weight", options.check.weight,
                  "With --check-averaging: weight of the vector")
      ->check(CLI::NonNegativeNumber);
  declare_name(command, options.peer.name);
  declare_site(command, options.peer.site);
  declare_page(command, options.page);
  command.add_flag("--json", options.json, "Print one JSON object per line");
  command.option_defaults()->group("Options");
}

WhileWaiting telling_waits(const Output& output) {
  return [&output](const std::string& news) {
    if (news.empty()) return true;
    output.event({{"event", "waiting"}, {"message", news}});
    output.say(news);
    return true;
  };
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
                {"step", peer.snapshot().step},
                {"started", peer.started_the_run()}});
  if (assignment.learner) {  // after the event above, which scripts expect first
    for (const std::string& warning : data_warnings(assignment.settings, options.training.data)) {
      output.warn(warning);
    }
  }
  Isolation isolation(peer, output);
  isolation.look();
  // The user has a pre-made invite already, and a scheduler's log is no place for a password.
  if (!is_premade(invite)) tell_how_to_join(peer, invite, options, output);
  std::optional<LivePage> page;
  if (!options.page.empty()) {
    auto opened = open_page(peer, options.page, output);
    if (!opened) return output.fail(opened.error());
    page = *std::move(opened);
  }
  const bool needs_way_back = assignment.learner && !is_premade(invite);
  WayBack way_back(peer, needs_way_back ? options.peer.identity : "",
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
