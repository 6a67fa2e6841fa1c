// The options that name this machine and its site, for the commands that are members of a run.
#pragma once

#include <CLI/App.hpp>
#include <string>

#include "peer/option_checks.hpp"

namespace moshpit {

inline auto name_check(const char* of) {
  return [of](const std::string& given) {
    const auto problem = check_name(given, of);
    return problem ? problem->message() : "";
  };
}

inline CLI::Option* declare_name(CLI::App& command, std::string& name) {
  return command
      .add_option("--name", name,
                  "Name of this machine on the live page, in 'moshpit status' and in /metrics "
                  "(default: the host name)")
      ->check(name_check("machine"));
}

inline CLI::Option* declare_site(CLI::App& command, std::string& site) {
  return command
      .add_option("--site", site,
                  "In auto mode, machines of one site average among themselves first (default: "
                  "sites are found by measurement)")
      ->check(name_check("site"));
}

}  // namespace moshpit
