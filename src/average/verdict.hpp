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

#include "average/influence.hpp"
#include "base/provenance.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

struct Excess {
  std::size_t gauge = 0;
  double times = 0;  // the reference
};

struct MemberVerdict {
  std::optional<Excess> outlier;
  double missed = 0;         // whole averaging steps that its state is behind the best one
  bool is_in_line = false;   // its state is as good as the best one, and agrees with it
  bool gives_state = false;  // its replica goes into an average of replicas
  double factor = 0;         // of its weight
  // Only in auto mode. The factor includes both shares.
  Conduct conduct = Conduct::unknown;
  double update_ratio = 0;  // its update over the group's usual one
  double norm_limit = 0;    // of its update, at its whole weight; 0: none
  double batch_share = 1;
  double update_share = 1;
};

struct GroupVerdict {
  std::vector<MemberVerdict> members;
  double best_work = 0;
  double step_work = 0;
  double drift = 0;  // the largest distance from the best replica, in recent steps
};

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
