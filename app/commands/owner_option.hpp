// The option that names the owner's key file.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace moshpit {

inline void declare_owner_key(CLI::App& command, std::string& file) {
  file = "owner.key";
  command.add_option("--owner", file, "The key file from 'moshpit invite new --owner FILE'")
      ->type_name("FILE")
      ->capture_default_str();
}

}  // namespace moshpit
