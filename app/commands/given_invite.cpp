#include "app/commands/given_invite.hpp"

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/typed_text.hpp"
#include "moshpit/typed_path.hpp"

namespace moshpit {
namespace {

// Several times the longest invite. A file that is longer is something else.
constexpr std::size_t invite_file_limit = 8192;

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return std::string(unquoted(value == nullptr ? "" : value));
}

// `place` begins the message of an error.
Result<std::optional<Invite>> invite_in(const std::string& text, const std::string& place) {
  auto invite = Invite::parse(text);
  if (!invite) return Error(invite.error().code(), place + invite.error().message());
  return std::optional(*std::move(invite));
}

Result<std::optional<Invite>> invite_in_file(const std::string& name) {
  if (Invite::parse(name)) {  // the message must not repeat it
    return Error(ErrorCode::invalid_argument,
                 "The name of the invite file is an invite: put it into MOSHPIT_INVITE instead.");
  }
  std::ifstream file(name);
  std::string text(invite_file_limit, '\0');
  if (file) file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad()) {
    return Error(ErrorCode::invalid_argument,
                 "Cannot read the invite file " + name + ": " +
                     std::generic_category().message(errno) +
                     ". Pass --invite-file a file that contains the invite.");
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  return invite_in(text, name + ": ");
}

}  // namespace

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
  if (!argument.empty()) return invite_in(argument, "");
  if (!file.empty()) return invite_in_file(file);
  const auto named = typed_path(variable_or_empty("MOSHPIT_INVITE_FILE"));
  if (!named) return named.error();
  if (!named->empty()) return invite_in_file(*named);
  const std::string text = variable_or_empty("MOSHPIT_INVITE");
  if (text.empty()) return std::optional<Invite>();
  return invite_in(text, "MOSHPIT_INVITE: ");
}

Result<Invite> required_invite(const std::string& argument, const std::string& file) {
  auto given = given_invite(argument, file);
  if (!given) return given.error();
  if (std::optional<Invite>& invite = *given) return *std::move(invite);
  return Error(ErrorCode::invalid_argument,
               "An invite is required: set MOSHPIT_INVITE, pass --invite-file FILE, or give it as "
               "the first argument.");
}

}  // namespace moshpit
