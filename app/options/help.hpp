// The layout of --help: preferred names only, wrapped lines, and a run's options by subject.
// script/cli-reference parses it.
#pragma once

#include <CLI/App.hpp>

namespace moshpit {

// The CLI11 group of the options that a command only checks. Help lists just their names.
inline constexpr const char* set_by_the_run = "Set by the run";

// Applies the layout to a command and all its subcommands. Requires: they are declared.
void format_help(CLI::App& command);

}  // namespace moshpit
