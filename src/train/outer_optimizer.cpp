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

OuterOptimizer::OuterOptimizer(std::span<const float> parameters)
    : anchor_(std::vector<float>(parameters.begin(), parameters.end())) {}

std::span<float> OuterOptimizer::anchor_to_change() {
  sketch_.reset();
  return unshared(anchor_);
}

std::span<float> OuterOptimizer::velocity_to_change() { return unshared(velocity_); }

Sketch OuterOptimizer::sketch_of_anchor() const { return sketch_ ? *sketch_ : sketch_of(anchor_); }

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
  if (velocity_.empty()) return take_plainly(step, parameters, replaces);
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

// Late peers may hold the old anchor, so one pass writes the new one beside it. The parameters of a
// lone peer stay as they are, to the bit.
void OuterOptimizer::take_plainly(const EndedStep& step, std::span<float> parameters,
                                  bool replaces) {
  const std::span<const float> given = step.given;
  const bool lone = step.is_lone && step.had_samples;
  const std::span<const float> old = anchor_;
  const std::span<const float> means = step.outcome.values;
  const float share_of_work = replaces ? 0 : 1;
  const auto lead = static_cast<float>(step.lead);
  const SharedDraft draft(old.size(), std::move(*step.spare));
  const std::span<float> anchor = draft.part(0, old.size());
  Sketcher sketcher(old.size());
  for (std::size_t begin = 0; begin < old.size(); begin += cached_values) {
    const std::size_t size = std::min(cached_values, old.size() - begin);
    for_each_element(step.outcome, begin, size, [=](std::size_t i, ChunkOutcome chunk) {
      const float moved = parameters[i] - old[i];
      if (chunk == ChunkOutcome::kept) {
        const float own = given[i] + moved == 0 ? parameters[i] : old[i] - given[i];
        anchor[i] = lone ? own : old[i];
        return;
      }
      const float work = chunk == ChunkOutcome::left_out
                             ? moved
                             : share_of_work * (given[i] + moved - lead * means[i]);
      anchor[i] = old[i] - means[i];
      parameters[i] = anchor[i] + work;
    });
    sketcher.add(anchor.subspan(begin, size));
  }
  sketch_ = sketcher.sketch();
  *step.spare = std::exchange(anchor_, draft.values());
}

}  // namespace moshpit
