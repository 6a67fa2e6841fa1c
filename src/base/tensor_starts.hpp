// Where the tensors of a run begin in the changes that it averages. Pure. All peers have the same
// plan, and so derive the same offsets.
#pragma once

#include <cstddef>
#include <vector>

#include "moshpit/run_plan.hpp"

namespace moshpit {

// For each fragment, the ascending offsets above 0 at which a tensor begins in its vector of
// Averaged::change. A layout that is free text, or whose parameters do not add up to plan.changes,
// stands for one tensor.
std::vector<std::vector<std::size_t>> tensor_starts_of_changes(const RunPlan& plan);

}  // namespace moshpit
