// All restarts of an averaging experiment, side by side, each with a seed of its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "app/system/interrupt.hpp"
#include "lab/experiment/averaging_plan.hpp"
#include "lab/experiment/averaging_summary.hpp"
#include "lab/simulate/progress_bar.hpp"

namespace moshpit {

// Nothing if interrupted. `title` stands before the progress bar. Requires: check(plan) is ok.
std::optional<std::vector<ErrorPerRound>> run_restarts(const AveragingPlan& plan,
                                                       const std::string& title,
                                                       const Interrupt& interrupt);

// Only until the target is reached: after how many rounds, at least one; `rounds_max` + 1 where
// that is not enough. The bar advances with each restart. Otherwise as above.
std::optional<std::vector<std::uint32_t>> count_rounds(const AveragingPlan& plan, ProgressBar& bar,
                                                       const Interrupt& interrupt);

}  // namespace moshpit
