#include "train/estimates.hpp"

#include <cmath>

#include "base/assert.hpp"
#include "base/chunks.hpp"

namespace moshpit {
namespace {

// Without a branch: no processor foresees the signs of a billion moments.
float moved(float own, float start, float mean) {
  const bool all_above = (start > 0) & (own >= 0) & (mean >= 0);
  const bool all_below = (start < 0) & (own <= 0) & (mean <= 0);
  const bool shrank = (all_above | all_below) & (std::abs(own) < std::abs(start));
  const float scaled = mean * (own / start);
  const float shifted = mean + (own - start);
  return own == start ? mean : shrank ? scaled : shifted;
}

}  // namespace

void apply_to_estimates(const StepOutcome& outcome, std::size_t begin,
                        std::span<const float> snapshot, std::span<float> own) {
  MOSHPIT_ASSERT(begin + own.size() <= outcome.values.size());
  MOSHPIT_ASSERT(begin + own.size() <= snapshot.size());
  for_each_element(outcome, begin, own.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk == ChunkOutcome::kept) return;
    float& estimate = own[i - begin];
    estimate = moved(estimate, snapshot[i], outcome.values[i]);
  });
}

}  // namespace moshpit
