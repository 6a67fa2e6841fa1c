// What each step of a run averages. A peer needs that with or without a Trainer.
#include "moshpit/run_plan.hpp"

namespace moshpit {

Averaged averaged_at(const RunPlan& plan, std::uint64_t step) {
  const bool closing = plan.steps > 0 && step >= plan.steps;
  if (plan.mode == TrainingMode::moshpit_sgd) return Averaged::state;
  if (closing) return step == plan.steps ? Averaged::change : Averaged::state;
  return step % plan.state_every == 0 ? Averaged::state : Averaged::change;
}

}  // namespace moshpit
