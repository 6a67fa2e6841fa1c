// What the ways to train need of a run's plan.
#include <algorithm>
#include <cstdint>
#include <limits>

#include "moshpit/run_plan.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

RunPlan plan_for(const TrainedModel& model, TrainingMode mode) {
  RunPlan plan;
  plan.mode = mode;
  const std::size_t parameters = model.parameters.size();
  const bool outer = mode == TrainingMode::outer;
  plan.elements =
      parameters + model.statistics.size() + (outer ? parameters : model.optimizer_state.size());
  if (mode != TrainingMode::moshpit_sgd) plan.changes = parameters;
  plan.frozen = model.frozen;
  plan.layout = model.layout;
  plan.attachments = model.attachments.size();
  plan.overlap = usual_overlap(plan);
  return plan;
}

std::uint32_t usual_overlap(const RunPlan& plan) {
  // Gradients of old parameters are worth less, and an outer step wants all the work of its period.
  if (plan.mode != TrainingMode::moshpit_sgd && plan.fragments <= 1) return 0;
  // By time a quick device makes any number of local steps, and would stand still after a few.
  if (plan.period_time > Duration{0}) return std::numeric_limits<std::uint32_t>::max();
  const std::uint32_t quarter = plan.period / 4 + (plan.period % 4 > 0 ? 1 : 0);
  return std::min(quarter, plan.period / std::max(plan.fragments, 1u));
}

std::uint64_t steps_for(const RunPlan& plan, std::uint64_t local_steps) {
  const bool by_time = plan.period_time > Duration{0};  // nobody knows how many local steps that is
  // A plan that divides by nothing is refused when the run starts, with a sentence.
  const std::uint64_t period = std::max(plan.period, 1u);
  const std::uint64_t changes_between_states = std::max(plan.state_every, 2u) - 1;
  const std::uint64_t together = plan.mode == TrainingMode::collective || by_time
                                     ? local_steps
                                     : (local_steps + period - 1) / period;
  if (plan.fragments > 1) return together * plan.fragments + 1;
  if (plan.mode == TrainingMode::moshpit_sgd) return together + 1;
  return together + together / changes_between_states + 1;
}

}  // namespace moshpit
