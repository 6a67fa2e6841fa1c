#include "app/commands/given_invite.hpp"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "moshpit/lifecycle.hpp"
#include "system/paths.hpp"

namespace moshpit {

void declare_invite_argument(CLI::App& command, std::string& argument) {
  command.add_option("invite", argument,
                     "The run's invite. Other users of this machine can see arguments, so prefer "
                     "MOSHPIT_INVITE or --invite-file");
}

void declare_invite_file(CLI::App& command, std::string& file) {
  command.add_option("--invite-file", file,
                     "File that contains the invite (default: the invite in MOSHPIT_INVITE)");
}

Result<std::optional<Invite>> given_invite(const std::string& argument, const std::string& file) {
  if (argument.empty()) return find_invite(file);
  auto invite = Invite::parse(argument);
  if (!invite) return invite.error();
  return std::optional(*std::move(invite));
}

Result<Invite> required_invite(const std::string& argument, const std::string& file) {
  auto given = given_invite(argument, file);
  if (!given) return given.error();
  if (std::optional<Invite>& invite = *given) return *std::move(invite);
  return Error(ErrorCode::invalid_argument,
               "An invite is required: set MOSHPIT_INVITE, pass --invite-file FILE, or give it as "
               "the first argument.");
}

Result<Invite> invite_to_watch(const std::string& argument, const std::string& file) {
  const std::filesystem::path folder = native_path(argument);
  std::error_code ignored;
  if (!std::filesystem::is_directory(folder, ignored)) return required_invite(argument, file);
  std::string first_word;
  std::ifstream(folder / "invite") >> first_word;
  if (!first_word.empty()) return Invite::parse(first_word);
  return Error(ErrorCode::invalid_argument,
               "The folder " + argument +
                   " has no invite that this user can read. Name the run= folder of a run that has "
                   "started, or give the run's invite.");
}

bool has_finished_run(const std::string& argument) {
  std::string step;
  std::string mark;
  std::ifstream(native_path(argument) / "peers" / "saved") >> step >> mark;
  return !argument.empty() && mark == "final";
}

}  // namespace moshpit
