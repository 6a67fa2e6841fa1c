// The paper's table beside ours (moshpit simulate averaging --table).
#pragma once

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "lab/experiment/averaging_plan.hpp"

namespace moshpit {

// Of the plan only restarts and seed count; the paper says the rest. Returns the exit code.
int show_averaging_table(const AveragingPlan& plan, const Output& output,
                         const Interrupt& interrupt);

}  // namespace moshpit
