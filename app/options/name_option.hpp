// The option that names this machine, for every command that is a member of a run.
#pragma once

#include <CLI/App.hpp>
#include <string>

#include "peer/option_checks.hpp"

namespace moshpit {

inline CLI::Option* declare_name(CLI::App& command, std::string& name) {
  const auto objection = [](const std::string& given) {
    const auto problem = check_name(given);
    return problem ? problem->message() : "";
  };
  return command
      .add_option("--name", name,
                  "Name of this machine on the live page, in 'moshpit status' and in /metrics "
                  "(default: the host name)")
      ->check(objection);
}

}  // namespace moshpit
