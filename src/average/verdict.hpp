// The verdict on the members of a training group, from what each has told the others. All members
// compute the same one, and each applies it to its own weight, so the round is still an exact
// weighted mean. Pure.
//
// There are two rules. The state with the most work behind it wins. A contribution whose norm is
// far above the others' and the run's recent ones is left out. In auto mode, influence.hpp adds
// bounds for those that are let in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/influence.hpp"
#include "base/ruling.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

struct VerdictRules {
  Averaged what = Averaged::state;
  double outlier_factor = 0;  // 0: nobody is an outlier
  std::uint32_t grid_dimensions = 1;
};

GroupVerdict verdict_on(std::span<const Provenance> members, const VerdictRules& rules);

// By how many whole steps a state with `work` is behind one with `best_work`.
double steps_behind(double work, double best_work, double step_work);

// What is usual after this round, for member `self`.
Magnitude usual_after(std::span<const Provenance> members, const GroupVerdict& verdict,
                      std::size_t self, std::size_t gauge, double outlier_factor);

}  // namespace moshpit
