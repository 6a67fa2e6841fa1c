// The options that name this machine and its site, for the commands that are members of a run.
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

inline CLI::Option* declare_site(CLI::App& command, std::string& site) {
  const auto objection = [](const std::string& given) {
    const auto problem = check_name(given, "site");
    return problem ? problem->message() : "";
  };
  return command
      .add_option("--site", site,
                  "In auto mode, machines of one site average among themselves first (default: "
                  "sites are found by measurement)")
      ->check(objection);
}

}  // namespace moshpit
