#include "train/slow_momentum.hpp"

#include <algorithm>
#include <utility>

#include "base/chunks.hpp"
#include "train/step_effect.hpp"

namespace moshpit {

void SlowMomentum::begin(std::span<const float> parameters, std::uint64_t step) {
  mean_.assign(parameters.begin(), parameters.end());
  period_ = period_of(step);
  was_shared_ = true;
}

void SlowMomentum::settle(const StepOutcome& outcome, bool lone, std::span<float> start,
                          std::span<float> own) {
  if (!lone && replaced_nothing(outcome)) return;
  const StepReport& report = outcome.report;
  const std::uint64_t rounds = report.rounds.size();
  const std::uint64_t dimensions = report.rounds.front().grid.dimensions();
  const std::uint64_t turn = (dimensions + rounds - 1) / rounds;  // periods, the same for all peers
  const std::uint64_t period = period_of(report.step);
  if (period % turn != 0) return;
  const std::uint64_t passed = period - std::exchange(period_, period);
  const auto turns = static_cast<double>(std::max<std::uint64_t>(1, passed / turn));
  // From what a peer made alone to what the others made meanwhile is a distance, no movement.
  const bool was_alone = !std::exchange(was_shared_, is_shared(outcome));
  const auto part = was_alone && was_shared_ ? 0 : static_cast<float>(part_ / turns);
  for_each_element(outcome, 0, own.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk == ChunkOutcome::kept && !lone) return;
    const float moved = outcome.values[i] - std::exchange(mean_[i], outcome.values[i]);
    start[i] += part * moved;
    own[i] += part * moved;
  });
}

}  // namespace moshpit
