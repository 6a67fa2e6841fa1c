// moshpit invite: prints an invite for a run that does not exist yet, or one that can only watch.
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/system/output.hpp"
#include "moshpit/lifecycle.hpp"
#include "moshpit/meeting.hpp"
#include "peer/listening.hpp"

namespace moshpit {
namespace {

struct NewInviteOptions {
  std::vector<std::string> meeting_points;
  bool json = false;
};

// Standard output gets the invite alone, so that it can go into a file or a variable.
int print_new_invite(const NewInviteOptions& options) {
  const Output output(options.json);
  auto invite = new_invite(options.meeting_points);
  if (!invite) return output.fail(invite.error());
  mark_for_auto_mode(*invite);
  if (reach_of(*invite) == Reach::machine) {
    std::fputs("moshpit: with loopback addresses, this invite works only within one machine\n",
               stderr);
  }
  output.say(invite->text());
  output.event({{"event", "invite"}, {"invite", invite->text()}});
  return 0;
}

struct WatchOnlyOptions {
  std::string invite;
  std::string invite_file;
  bool json = false;
};

int print_watch_only_invite(const WatchOnlyOptions& options) {
  const Output output(options.json);
  const auto full = required_invite(options.invite, options.invite_file);
  if (!full) return output.fail(full.error());
  const std::string text = watch_only_invite(*full).text();
  output.say(text);
  output.event({{"event", "invite"}, {"invite", text}});
  return 0;
}

void declare_watch_only(CLI::App& invite, int& exit_code) {
  auto options = std::make_shared<WatchOnlyOptions>();
  CLI::App* command = invite.add_subcommand(
      "watch-only",
      "Print an invite that can follow a run, but cannot train or download the model");
  declare_invite_argument(*command, options->invite);
  declare_invite_file(*command, options->invite_file);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "It works with 'moshpit status', 'watch' and 'doctor'.\n"
      "Example:\n"
      "  moshpit invite watch-only --invite-file run.invite > watch.invite");
  command->callback([options, &exit_code] { exit_code = print_watch_only_invite(*options); });
}

}  // namespace

void declare_invite(CLI::App& program, int& exit_code) {
  CLI::App* invite =
      program.add_subcommand("invite", "Make an invite before its run exists, or a watch-only one");
  invite->require_subcommand(1);
  invite->footer("Example:\n  moshpit invite new node1:4000");
  auto options = std::make_shared<NewInviteOptions>();
  CLI::App* command = invite->add_subcommand(
      "new", "Print an invite with which every machine can use the same 'moshpit run' command");
  command
      ->add_option("meeting-points", options->meeting_points,
                   "One to five times HOST:PORT, of machines that the others can reach. At "
                   "least one must be up for a machine to start or join")
      ->delimiter(',')
      ->required();
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Examples:\n"
      "  (umask 077; moshpit invite new node1:4000 node2:4000 > run.invite)\n"
      "  moshpit run --invite-file run.invite --checkpoints ckpt   on every machine");
  command->callback([options, &exit_code] { exit_code = print_new_invite(*options); });
  declare_watch_only(*invite, exit_code);
}

}  // namespace moshpit
