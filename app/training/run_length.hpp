// How far a run is, in the unit of --steps: whoever asked for 400 local steps does not know what
// the 7th of 26 averaging steps is. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "moshpit/run_plan.hpp"

namespace moshpit {

// What is done of --steps after so many averaging steps: local steps of a peer that misses none, in
// a collective run steps of all together, and by time periods.
std::uint64_t work_in(const RunPlan& plan, std::uint64_t averaging_steps);

// "local step 112 of 400": after so many averaging steps, and local ones of this peer since.
std::string how_far(const RunPlan& plan, std::uint64_t averaging_steps, std::uint64_t since);

}  // namespace moshpit
