#include "train/outer_optimizer.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/chunks.hpp"
#include "base/norms.hpp"
#include "train/unshared.hpp"

namespace moshpit {
namespace {

// Values that stay in the cache from one loop to the next.
constexpr std::size_t cached_values = 2 * Sketcher::block_size;

}  // namespace

OuterOptimizer::OuterOptimizer(std::span<const float> parameters, double rate, double momentum)
    : anchor_(std::vector<float>(parameters.begin(), parameters.end())),
      velocity_(std::vector<float>(parameters.size())),
      rate_(rate),
      momentum_(momentum) {}

std::span<float> OuterOptimizer::anchor_to_change() { return unshared(anchor_); }

std::span<float> OuterOptimizer::velocity_to_change() { return unshared(velocity_); }

double OuterOptimizer::change(std::span<const float> parameters, std::span<float> out) const {
  MOSHPIT_ASSERT(parameters.size() == anchor_.size() && out.size() == anchor_.size());
  double squares = 0;
  for (std::size_t begin = 0; begin < out.size(); begin += cached_values) {
    const std::size_t end = std::min(out.size(), begin + cached_values);
    for (std::size_t i = begin; i < end; ++i) out[i] = anchor_[i] - parameters[i];
    const double norm = norm_of(out.subspan(begin, end - begin));
    squares += norm * norm;
  }
  return std::sqrt(squares);
}

void OuterOptimizer::take(const EndedStep& step, std::span<float> parameters, bool replaces) {
  const StepOutcome& outcome = step.outcome;
  const std::span<const float> given = step.given;
  const bool lone = step.is_lone && step.had_samples;
  MOSHPIT_ASSERT(parameters.size() == anchor_.size() && given.size() == anchor_.size());
  const std::span<float> anchor = anchor_to_change();
  const std::span<float> velocities = velocity_to_change();
  for_each_element(outcome, 0, anchor_.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk == ChunkOutcome::kept && !lone) return;
    const float taken = chunk == ChunkOutcome::left_out ? 0 : given[i];
    const bool drops_work = replaces && chunk == ChunkOutcome::averaged;
    const float work = drops_work ? 0 : taken - (anchor[i] - parameters[i]);  // not in the mean
    const double mean = outcome.values[i];
    const double velocity = momentum_ * velocities[i] + mean;
    velocities[i] = static_cast<float>(velocity);
    anchor[i] = static_cast<float>(anchor[i] - rate_ * (mean + momentum_ * velocity));
    parameters[i] = anchor[i] + work;
  });
}

}  // namespace moshpit
