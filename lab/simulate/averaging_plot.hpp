// Error against rounds for every algorithm, as a picture (moshpit simulate averaging --plot).
#pragma once

#include <string>

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "lab/experiment/averaging_plan.hpp"

namespace moshpit {

// All algorithms and both placements of Moshpit, whatever the plan names. Requires: check(plan) is
// ok for all of them. Returns the exit code.
int plot_averaging(const AveragingPlan& plan, const std::string& file, const Output& output,
                   const Interrupt& interrupt);

}  // namespace moshpit
