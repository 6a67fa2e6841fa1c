// Refuses a run whose copies of the model cannot fit into this machine's memory. Any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

// Main memory and swap, in bytes. 0 if the system does not tell.
std::uint64_t machine_memory();

// It counts only what every Trainer allocates, so it never refuses a run that could work.
std::optional<Error> check_memory(const RunPlan& plan, std::uint64_t parameters,
                                  std::uint64_t memory);

}  // namespace moshpit
