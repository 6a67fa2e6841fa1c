// What each step of a run averages. A peer needs that with or without a Trainer.
#include "base/fragments.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

Averaged averaged_at(const RunPlan& plan, std::uint64_t step) {
  if (plan.mode == TrainingMode::moshpit_sgd || is_closing(plan, step)) return Averaged::state;
  return !is_streamed(plan) && is_check(plan, step) ? Averaged::state : Averaged::change;
}

std::uint32_t fragment_at(const RunPlan& plan, std::uint64_t step) {
  if (plan.fragments <= 1) return 0;
  return static_cast<std::uint32_t>((step + plan.fragments - 1) % plan.fragments);
}

}  // namespace moshpit
