// Finds out whether `moshpit run` would refuse its options. It writes no file and opens no port.
#pragma once

#include <optional>

#include "app/commands/run.hpp"

namespace moshpit {

std::optional<Error> problem_with_run(const RunOptions& options);

}  // namespace moshpit
