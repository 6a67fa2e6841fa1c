// Refuses a run whose copies of the model cannot fit into this machine's memory. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

// The main memory and swap that this process may use, in bytes: the machine's, or less if a
// container or a job has a limit. 0 if the system does not tell. `root` holds proc/ and sys/.
std::uint64_t machine_memory(const std::string& root = "");

// In bytes: what every Trainer of the run allocates.
std::uint64_t least_memory_bytes(const RunPlan& plan, std::uint64_t parameters);

// It counts only what every Trainer allocates, so it never refuses a run that could work.
std::optional<Error> check_memory(const RunPlan& plan, std::uint64_t parameters,
                                  std::uint64_t memory);

}  // namespace moshpit
