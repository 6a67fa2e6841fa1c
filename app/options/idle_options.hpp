// Options of `moshpit run` that were given and do nothing: they belong to another way to train, to
// another model or optimizer, or to the plan of a run that goes on with the one it had.
#pragma once

#include <string>
#include <vector>

#include "app/commands/run.hpp"

namespace moshpit {

// A sentence for each. Requires: the settings are completed().
std::vector<std::string> idle_options(const RunOptions& options);

}  // namespace moshpit
