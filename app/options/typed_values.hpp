// One reading of numbers, sizes and paths for every option of every command, whether the value
// comes from the command line, the environment or a file.
#pragma once

#include <CLI/App.hpp>

namespace moshpit {

// Call it after all commands and options are declared. It goes by each option's type and name.
void read_values_as_typed(CLI::App& program);

}  // namespace moshpit
