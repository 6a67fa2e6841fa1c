// moshpit bench training: how long training stands still for an averaging step. The rounds run
// beside it; what the step is given and what it comes back with pass through the training thread.
#pragma once

#include <CLI/App.hpp>

namespace moshpit {

void declare_bench_training(CLI::App& bench, int& exit_code);

}  // namespace moshpit
