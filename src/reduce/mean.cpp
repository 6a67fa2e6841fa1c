#include "reduce/mean.hpp"

#include <algorithm>
#include <vector>

#include "base/assert.hpp"

namespace moshpit {
namespace {

double total_weight(std::span<const WeightedChunk> contributions) {
  double total = 0;
  for (const WeightedChunk& contribution : contributions) total += contribution.weight;
  return total;
}

}  // namespace

double mean_weight(std::span<const WeightedChunk> contributions) {
  if (contributions.empty()) return 0;
  double largest = 0;
  for (const WeightedChunk& contribution : contributions) {
    largest = std::max(largest, contribution.weight);
  }
  // Rounding may lift the mean of equal weights above them, and then above the run's limit in the
  // next round.
  return std::min(largest, total_weight(contributions) / static_cast<double>(contributions.size()));
}

double mean_weight(std::span<const WeightedChunk> contributions, std::size_t contributors,
                   double weight_limit) {
  const double each = mean_weight(contributions);
  if (contributors == contributions.size()) return each;
  const double share =
      static_cast<double>(contributions.size()) / static_cast<double>(contributors);
  return std::min(each * share, weight_limit);
}

bool weighted_mean(std::span<const WeightedChunk> contributions, std::span<float> out,
                   ChunkTensors tensors) {
  const double total = total_weight(contributions);
  MOSHPIT_ASSERT(total > 0);
  std::vector<WeightedChunk> shares(contributions.begin(), contributions.end());
  for (WeightedChunk& share : shares) share.weight /= total;
  return weighted_sum(tensors, shares, out);
}

}  // namespace moshpit
