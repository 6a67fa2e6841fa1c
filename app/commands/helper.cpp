// moshpit helper: a meeting point and relay for peers behind NAT. It needs no model and no data.
#include "peer/helper.hpp"

#include <chrono>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/commands/helper_checkpoints.hpp"
#include "app/commands/participation.hpp"
#include "app/options/name_option.hpp"
#include "app/system/folder_lock.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "app/training/progress_lines.hpp"

namespace moshpit {
namespace {

struct HelperOptions {
  std::string invite;
  std::string invite_file;
  PeerOptions peer;
  HelperCheckpoints::Options checkpoints;
  bool json = false;
};

// A helper runs for weeks, so it reports unchanged peers only once a minute.
constexpr int looks_between_helper_lines = 60;
// Of looks in a row. Machines that start together do not answer each other at once.
constexpr int looks_before_helper_warning = 5;

void tell_helper_status(const Helper& helper, const HelperStatus& status, const Output& output) {
  output.event({{"event", "helper"},
                {"peer", helper.id().text()},
                {"addresses", status.addresses},
                {"trainers", status.trainers},
                {"outbound_only", status.outbound_only},
                {"bytes_relayed", status.bytes_relayed}});
  output.say(fmt::format(
      "{} Helper at {}: {} trainers connected, {} of them outbound-only; "
      "{:.1f} MB relayed.",
      timestamp(), status.addresses.empty() ? "no address" : status.addresses[0], status.trainers,
      status.outbound_only, static_cast<double>(status.bytes_relayed) / 1e6));
}

Result<void> check_keeping(const Invite& invite) {
  if (is_premade(invite)) return check_full_access(invite);
  return Error(
      ErrorCode::invalid_argument,
      "A helper keeps checkpoints only as a meeting point: make an invite with its address "
      "by 'moshpit invite new HOST:PORT'.");
}

int run_helper(const HelperOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  const auto invite = required_invite(options.invite, options.invite_file);
  if (!invite) return output.fail(invite.error());
  const bool keeps = !options.checkpoints.folder.empty();
  const auto allowed = keeps ? check_keeping(*invite) : Result<void>();
  const auto lock = allowed ? FolderLock::take(options.checkpoints.folder) : allowed.error();
  if (!lock) return output.fail(lock.error());
  auto kept = keeps ? newest_kept(options.checkpoints.folder, *invite, output) : std::nullopt;
  const auto helper = Helper::start(*invite, options.peer, kept);
  if (!helper) return output.fail(helper.error());
  std::optional<HelperCheckpoints> checkpoints;
  if (keeps)
    checkpoints.emplace(**helper, *invite, options.peer.bandwidth, options.checkpoints,
                        std::move(kept), output);
  HelperStatus last;
  int looks_with_problem = 0;
  for (int look = 0; !interrupt.requested(); look = (look + 1) % looks_between_helper_lines) {
    const HelperStatus status = (*helper)->status();
    if (status.dismissal) return output.fail(*status.dismissal);
    const bool is_news = status.addresses != last.addresses || status.trainers != last.trainers ||
                         status.outbound_only != last.outbound_only;
    if (is_news || look == 0) tell_helper_status(**helper, status, output);
    looks_with_problem = status.problem.empty() ? 0 : looks_with_problem + 1;
    if (looks_with_problem == looks_before_helper_warning) output.warn(status.problem);
    last = status;
    interrupt.pause(std::chrono::seconds(1));
  }
  return Interrupt::exit_code;
}

}  // namespace

void declare_helper(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<HelperOptions>();
  CLI::App* command =
      program.add_subcommand("helper", "Connect peers that are behind NAT, without training");
  declare_invite_argument(*command, options->invite);
  declare_invite_file(*command, options->invite_file);
  command->add_option("--listen", options->peer.listen,
                      "Address to listen on (default: a meeting point's port, or any port)");
  command->add_option("--advertise", options->peer.advertise,
                      "Public address of this helper (default: the meeting point's, or the one "
                      "that other peers see)");
  command->add_option("--checkpoints", options->checkpoints.folder,
                      "Keep the run's model in this folder, from which machines resume when all "
                      "trainers are gone. It needs a member's invite");
  command
      ->add_option("--checkpoint-seconds", options->checkpoints.seconds,
                   "Seconds between two downloads of the model")
      ->capture_default_str()
      ->check(CLI::Range(1.0, 1e9));
  command->add_option("--keep", options->checkpoints.keep, "Number of checkpoints to keep")
      ->capture_default_str()
      ->check(CLI::Range(1, 1000));
  declare_bandwidth_limit(*command, options->peer.bandwidth);
  declare_name(*command, options->peer.name);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Run it on a machine with an open port. It needs no model, data or PyTorch, and runs until\n"
      "it is stopped. It cannot read what it relays, but a member's invite lets it join.\n"
      "Example:\n"
      "  moshpit invite new helper.example.org:4000 > run.invite\n"
      "  moshpit helper --invite-file run.invite    on that machine, before or after the trainers");
  command->callback([options, &exit_code] { exit_code = run_helper(*options); });
}

}  // namespace moshpit
