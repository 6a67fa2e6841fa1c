// What the main functions of moshpit and moshpit-lab share: preparing the process, parsing the
// command line, and turning failures into exit codes.
#pragma once

#include <CLI/App.hpp>
#include <string>
#include <vector>

#include "app/options/layers.hpp"

namespace moshpit {

// Runs the subcommand of `program` that `given` chooses, and returns the process's exit code.
// `given` excludes the program's name. `exit_code` is the variable that the subcommands set.
int run_program(CLI::App& program, Layers& layers, std::vector<std::string> given,
                const int& exit_code);

}  // namespace moshpit
