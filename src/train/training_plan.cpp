// The presets of the training modes, and the lengths that they need in a plan.
#include <algorithm>
#include <cstdint>
#include <limits>

#include "base/fragments.hpp"
#include "moshpit/run_plan.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {
namespace {

// In parameters. The copies of a larger fragment cost much memory.
constexpr std::uint64_t small_fragment = std::uint64_t{1} << 24;
// With so many, the copies of a fragment are small beside the run's state.
constexpr std::uint64_t enough_fragments = 16;
// Half of what a round can average.
constexpr std::uint64_t largest_fragment = std::uint64_t{1} << 31;

// Fewer make an average late, and more spend the period on round trips.
constexpr std::uint64_t auto_fragments = 4;
// A fleet has no groups. Its peers count each other up to this number (average/census.hpp).
constexpr std::uint32_t auto_group = 64;
// Models that train apart for hundreds of steps are worse than one that trains alone.
constexpr std::uint32_t auto_overlap = 100;

std::uint32_t fragments_for(std::uint64_t parameters, std::uint64_t wanted) {
  const auto of_size = [&](std::uint64_t size) { return (parameters + size - 1) / size; };
  const std::uint64_t count =
      std::max(std::min(std::max(wanted, of_size(small_fragment)), enough_fragments),
               of_size(largest_fragment));
  return static_cast<std::uint32_t>(std::max<std::uint64_t>(1, std::min(count, parameters)));
}

// The period is the shortest one, and the codec that of the last steps, which send the residuals.
void set_auto(RunPlan& plan) {
  plan.period = 1;
  plan.largest_group = auto_group;
  plan.fragments = fragments_for(plan.changes, auto_fragments);
  plan.codec = Codec::int8;
  plan.merge = MergeRule::add;
  plan.outer_rate = 1;
  plan.outer_momentum = 0;
}

}  // namespace

RunPlan plan_for(const TrainedModel& model, TrainingMode mode) {
  RunPlan plan;
  plan.mode = mode;
  const std::size_t parameters = model.parameters.size();
  plan.elements = values_per_parameter(plan) * parameters + model.statistics.size() +
                  (has_anchor(mode) ? 0 : model.optimizer_state.size());
  if (mode != TrainingMode::moshpit_sgd) plan.changes = parameters;
  if (mode == TrainingMode::automatic) set_auto(plan);
  plan.frozen = model.frozen;
  plan.layout = model.layout;
  plan.attachments = model.attachments.size();
  plan.overlap = usual_overlap(plan);
  return plan;
}

RunPlan for_slow_links(RunPlan plan) {
  constexpr std::uint32_t steps_per_fragment = 5;  // they hide a round's latency
  constexpr std::uint32_t typical_period = 30;     // where the period is a time
  constexpr std::uint32_t period_of_diloco = 500;  // its momentum is too much for short periods
  const std::uint32_t period = plan.period_time > Duration{0} ? typical_period : plan.period;
  plan.fragments =
      std::min(fragments_for(plan.changes, period / steps_per_fragment), std::max(plan.period, 1U));
  plan.codec = Codec::int4;
  plan.outer_momentum = period >= period_of_diloco ? 0.9 : 0.6;
  plan.overlap = usual_overlap(plan);
  return plan;
}

std::uint32_t usual_overlap(const RunPlan& plan) {
  if (plan.mode == TrainingMode::automatic) return auto_overlap;
  // Gradients of old parameters are worth less, and an outer step wants all the work of its period.
  if (plan.mode != TrainingMode::moshpit_sgd && plan.fragments <= 1) return 0;
  // By time a quick device makes any number of local steps, and would stand still after a few.
  if (plan.period_time > Duration{0}) return std::numeric_limits<std::uint32_t>::max();
  const std::uint32_t quarter = plan.period / 4 + (plan.period % 4 > 0 ? 1 : 0);
  return std::min(quarter, plan.period / std::max(plan.fragments, 1u));
}

std::uint64_t steps_for(const RunPlan& plan, std::uint64_t local_steps) {
  return averaging_steps_for(plan, local_steps);
}

RunPlan with_samples(RunPlan plan, std::uint64_t samples) {
  constexpr std::uint64_t unreached = std::uint64_t{1} << 31;  // 256 times this still fits a step
  plan.samples = samples;
  plan.steps = steps_for(plan, unreached);
  return plan;
}

}  // namespace moshpit
