#include "auto/kept_zeros.hpp"

#include <algorithm>

namespace moshpit {
namespace {

// A 16-bit weight is zero by chance now and then, and another one on each peer. Restoring it would
// make the closing steps send the whole fragment.
constexpr std::ptrdiff_t least_zeros = 4;

}  // namespace

void KeptZeros::note(std::size_t chunk, std::size_t first, std::span<const float> weights,
                     const float* anchor) {
  if (std::ranges::count(weights, 0.0F) < std::min(least_zeros, std::ssize(weights))) return;
  std::vector<bool>& zeros = chunks_[chunk];
  for (std::size_t i = 0; i < weights.size(); ++i) {
    if (weights[i] != 0 || anchor[i] == 0) continue;
    zeros.resize(first + i);
    zeros.push_back(true);
  }
}

bool KeptZeros::is_empty() const {
  return std::ranges::all_of(chunks_, [](const std::vector<bool>& one) { return one.empty(); });
}

std::vector<float> KeptZeros::restored_in(std::span<const float> anchor,
                                          std::span<const ChunkShape> shapes) const {
  std::vector<float> values(anchor.begin(), anchor.end());
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    for (std::size_t i = 0; i < chunks_[chunk].size(); ++i) {
      if (chunks_[chunk][i]) values[shapes[chunk].tensors.first + i] = 0;
    }
  }
  return values;
}

}  // namespace moshpit
