// Where a checkpoint lies in a plan that may differ from its own. Optimizer steps stay what they
// are, and the global step is derived from them. Any thread.
#pragma once

#include <cstdint>

#include "moshpit/checkpoint.hpp"

namespace moshpit {

struct ResumePoint {
  std::uint64_t step = 0;
  std::uint64_t optimizer_steps = 0;
  bool is_finished = false;
};

// In optimizer steps, with a whole last period. 0 if the run has no end.
std::uint64_t length_of_run(const RunPlan& plan);

// `optimizer_steps`: as in Circumstances.
ResumePoint resume_point(const Checkpoint& checkpoint, const RunPlan& plan,
                         std::uint64_t optimizer_steps);
void move_to(const ResumePoint& point, const RunPlan& plan, Checkpoint& checkpoint);

}  // namespace moshpit
