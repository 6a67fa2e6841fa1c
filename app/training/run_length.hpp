// How far a run is, in the unit of --steps: whoever asked for 400 local steps does not know what
// the 7th of 26 averaging steps is. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "moshpit/lifecycle.hpp"

namespace moshpit {

// "local step 112 of 400": after so many averaging steps, and local ones of this peer since.
std::string how_far(const RunPlan& plan, std::uint64_t averaging_steps, std::uint64_t since);

}  // namespace moshpit
