// moshpit invite: prints an invite for a run that does not exist yet, for one more member of a run
// that has an owner, or one that can only watch.
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "app/commands/commands.hpp"
#include "app/commands/given_invite.hpp"
#include "app/commands/owner_option.hpp"
#include "app/system/output.hpp"
#include "base/typed_duration.hpp"
#include "moshpit/lifecycle.hpp"
#include "moshpit/meeting.hpp"
#include "moshpit/owner.hpp"
#include "peer/listening.hpp"

namespace moshpit {
namespace {

struct NewInviteOptions {
  std::vector<std::string> meeting_points;
  std::optional<std::string> owner;
  bool json = false;
};

Result<Invite> make_new_invite(const NewInviteOptions& options) {
  if (!options.owner) {
    auto invite = new_invite(options.meeting_points);
    if (invite) mark_for_auto_mode(*invite);
    return invite;
  }
  const auto owner = Owner::create(*options.owner, options.meeting_points);
  if (!owner) return owner.error();
  std::fputs(
      "moshpit: keep the owner's key secret, and back it up. This invite is for your own machines; "
      "'moshpit invite add NAME' makes one for each other person\n",
      stderr);
  return owner->own_invite();
}

// Standard output gets the invite alone, so that it can go into a file or a variable.
int print_new_invite(const NewInviteOptions& options) {
  const Output output(options.json);
  const auto invite = make_new_invite(options);
  if (!invite) return output.fail(invite.error());
  if (reach_of(*invite) == Reach::machine) {
    std::fputs("moshpit: with loopback addresses, this invite works only within one machine\n",
               stderr);
  }
  output.say(invite->text());
  output.event({{"event", "invite"}, {"invite", invite->text()}});
  return 0;
}

struct AddedInviteOptions {
  std::string name;
  std::string key_file;
  std::optional<std::string> expires;
  bool helper = false;
  bool json = false;
};

int print_added_invite(const AddedInviteOptions& options) {
  const Output output(options.json);
  InviteTerms terms{.is_for_helper = options.helper};
  if (options.expires) {
    const auto lasts = typed_duration(*options.expires);
    if (!lasts)
      return output.fail(Error(lasts.error().code(), "--expires: " + lasts.error().message()));
    terms.expires_in = *lasts;
  }
  const auto owner = Owner::open(options.key_file);
  const auto invite = owner ? owner->invite(options.name, terms) : owner.error();
  if (!invite) return output.fail(invite.error());
  output.say(invite->text());
  output.event({{"event", "invite"}, {"invite", invite->text()}});
  return 0;
}

void declare_added_invite(CLI::App& invite, int& exit_code) {
  auto options = std::make_shared<AddedInviteOptions>();
  CLI::App* command =
      invite.add_subcommand("add", "Owner: print an invite for one person's machines, or a helper");
  command->add_option("name", options->name, "The name by which to list and remove the member")
      ->required();
  declare_owner_key(*command, options->key_file);
  command
      ->add_option("--expires", options->expires,
                   "How long the invite lasts, such as 90m, 12h or 30d (default: for ever)")
      ->type_name("TIME");
  command->add_flag("--helper", options->helper,
                    "The invite only relays, and cannot train or download the model");
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer("Example:\n  moshpit invite add alice --expires 30d > alice.invite");
  command->callback([options, &exit_code] { exit_code = print_added_invite(*options); });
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
  CLI::App* invite = program.add_subcommand(
      "invite", "Make an invite: for a new run, for one member, or watch-only");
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
  command
      ->add_option("--owner", options->owner,
                   "Give the run an owner, and write its key to this new file. The key makes "
                   "personal invites, removes members, and pauses, stops or rolls back the run")
      ->type_name("FILE");
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Examples:\n"
      "  (umask 077; moshpit invite new node1:4000 node2:4000 > run.invite)\n"
      "  moshpit run --invite-file run.invite --checkpoints ckpt   on every machine");
  command->callback([options, &exit_code] { exit_code = print_new_invite(*options); });
  declare_added_invite(*invite, exit_code);
  declare_watch_only(*invite, exit_code);
}

}  // namespace moshpit
