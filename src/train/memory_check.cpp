#include "train/memory_check.hpp"

#include <fmt/format.h>

namespace moshpit {
namespace {

// In values. docs/limits.md has the table.
std::uint64_t least_memory(const RunPlan& plan, std::uint64_t parameters) {
  // The anchors, and the next one of a fragment. A second state is needed to join and to be alone,
  // and about as much for the residuals, the log and the spare fragments.
  if (plan.mode == TrainingMode::automatic) return 2 * plan.elements + parameters / plan.fragments;
  const bool averages_state = plan.mode == TrainingMode::moshpit_sgd;
  const std::uint64_t averaged = averages_state ? plan.elements : parameters;
  const std::uint64_t kept = averages_state && plan.fragments == 1 ? parameters : plan.elements;
  const std::uint64_t residual = plan.codec == Codec::fp32 ? 0 : averaged / 2;
  return kept + residual + (parameters + averaged) / plan.fragments;
}

}  // namespace

std::uint64_t least_memory_bytes(const RunPlan& plan, std::uint64_t parameters) {
  return sizeof(float) * least_memory(plan, parameters);
}

std::optional<Error> check_memory(const RunPlan& plan, std::uint64_t parameters,
                                  std::uint64_t memory) {
  constexpr double gigabyte = 1e9;
  const std::uint64_t needed = least_memory_bytes(plan, parameters);
  if (memory == 0 || needed <= memory) return std::nullopt;
  return Error(ErrorCode::incompatible,
               fmt::format("Training {} parameters in this run needs at least {:.1f} GB of main "
                           "memory, but this machine has {:.1f} GB: use a larger machine or memory "
                           "limit, or train fewer parameters, for example with LoRA.",
                           parameters, static_cast<double>(needed) / gigabyte,
                           static_cast<double>(memory) / gigabyte));
}

}  // namespace moshpit
