// `moshpit bench`, `simulate` and `experiment` belong to the program moshpit-lab. This program
// lists them in its help and hands over to moshpit-lab, so that it need not link the simulator.
#pragma once

#include <CLI/App.hpp>
#include <string>
#include <vector>

namespace moshpit {

// Lists the lab's commands in --help and makes them known to the spelling suggestions.
void declare_lab_commands(CLI::App& program);

// Whether `arguments`, which exclude the program's name, begin with one of the lab's commands.
bool is_lab_command(const std::vector<std::string>& arguments);

// Replaces this process with moshpit-lab. If that is missing, prints how to get it and returns the
// exit code.
int hand_over_to_lab(std::vector<std::string> arguments);

}  // namespace moshpit
