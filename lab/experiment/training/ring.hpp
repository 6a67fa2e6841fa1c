// A ring all-reduce among all devices, phase by phase: the time of ring_cost.hpp where devices are
// not ready at once, latencies differ and somebody may fail. Pure.
#pragma once

#include <vector>

#include "lab/experiment/ring_cost.hpp"
#include "lab/experiment/training/cluster.hpp"
#include "lab/experiment/training/wires.hpp"

namespace moshpit {

// When the last device has the result. `ready[part][device]` says when a part joins in there. If
// one fails, what was done is void, and all begin anew together.
Time ring_all_reduce(const Cluster& cluster, Wires& wires, std::vector<std::vector<Time>> ready);

}  // namespace moshpit
