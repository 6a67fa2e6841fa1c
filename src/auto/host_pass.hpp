// Carries out a Pass in main memory, a stretch at a time, so that it reads each vector once. It
// uses the cores that are free, and its results do not depend on their number.
#pragma once

#include "auto/pass.hpp"
#include "auto/weight_memory.hpp"

namespace moshpit {

PassResult pass_on_host(const Pass& pass, const WeightMemory& weights);

}  // namespace moshpit
