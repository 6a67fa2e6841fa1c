#include "app/training/run_length.hpp"

#include <algorithm>
#include <fmt/format.h>

#include "base/fragments.hpp"
#include "moshpit/lifecycle.hpp"

namespace moshpit {
namespace {

const char* unit_of(const RunPlan& plan) {
  if (counts_local_steps(plan)) return "local step";
  return plan.mode == TrainingMode::collective ? "step" : "period";
}

}  // namespace

std::string how_far(const RunPlan& plan, std::uint64_t averaging_steps, std::uint64_t since) {
  const std::uint64_t done =
      optimizer_steps_at(plan, averaging_steps) + (counts_local_steps(plan) ? since : 0);
  if (plan.steps == 0) return fmt::format("{} {}", unit_of(plan), done);
  const std::uint64_t all = optimizer_steps_at(plan, plan.steps - 1);
  return fmt::format("{} {} of {}", unit_of(plan), std::min(done, all), all);
}

}  // namespace moshpit
