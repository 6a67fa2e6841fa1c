// Where a command gets its invite: from its argument, else from --invite-file, else from
// MOSHPIT_INVITE. The last two keep it out of the process list.
#pragma once

#include <CLI/App.hpp>
#include <optional>
#include <string>

#include "moshpit/invite.hpp"
#include "moshpit/result.hpp"

namespace moshpit {

// Both strings outlive the parsing.
void declare_invite_argument(CLI::App& command, std::string& argument);
void declare_invite_file(CLI::App& command, std::string& file);

// Nothing if there is none in any of the three places.
Result<std::optional<Invite>> given_invite(const std::string& argument, const std::string& file);
Result<Invite> required_invite(const std::string& argument, const std::string& file);
// The argument may also be a run's shared folder.
Result<Invite> invite_to_watch(const std::string& argument, const std::string& file);
// Whether the argument is a shared folder whose last save was the final one.
bool has_finished_run(const std::string& argument);

}  // namespace moshpit
