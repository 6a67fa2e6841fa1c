#include "auto/fisher_weights.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <utility>

#include "base/norms.hpp"
#include "base/provenance.hpp"
#include "codec/packing.hpp"

namespace moshpit {
namespace {

// With equal data, the ratios along an axis are about this far from 1 at most. Such an axis is not
// worth a pass over the change.
constexpr double spread_by_chance = 0.25;

}  // namespace

FisherWeights::FisherWeights(std::span<const SecondMoments::Axis> axes, std::span<const float> own,
                             std::span<const float> mean) {
  for (const SecondMoments::Axis& axis : axes) {
    std::vector<float> excess;
    for (std::size_t i = axis.first_mean; i < axis.first_mean + axis.means; ++i) {
      // Without a bound, a peer that had little weight in this mean would overshoot in the last.
      const double ratio = mean[i] > 0 ? std::min<double>(own[i] / mean[i], largest_emphasis) : 1;
      excess.push_back(static_cast<float>(ratio - 1));
    }
    if (norm_of(excess) <= spread_by_chance * std::sqrt(axis.means)) continue;
    const auto of_tensor = std::ranges::count(axes, axis.first, &SecondMoments::Axis::first);
    for (float& one : excess) one /= static_cast<float>(of_tensor);
    lines_.push_back({axis, std::move(excess)});
  }
}

// Empty if they are all 1.
std::vector<float> FisherWeights::factors_of(std::size_t first, std::size_t elements) const {
  std::vector<float> factors;
  for (const auto& [axis, excess] : lines_) {
    const std::size_t begin = std::max(first, axis.first);
    const std::size_t end = std::min(first + elements, axis.first + axis.elements);
    if (begin >= end) continue;
    factors.resize(elements, 1);
    std::size_t line = (begin - axis.first) / axis.row_length % axis.means;
    std::size_t place = (begin - axis.first) % axis.row_length;
    for (std::size_t i = begin; i < end; ++i) {
      factors[i - first] += excess[line];
      if (++place < axis.row_length) continue;
      place = 0;
      if (++line == axis.means) line = 0;
    }
  }
  return factors;
}

void FisherWeights::apply(std::size_t first, std::span<const ChunkShape> shapes, Packed& change,
                          Codec codec) const {
  for (std::size_t i = 0; i < change.chunks.size(); ++i) {
    const ChunkShape& shape = shapes[i];
    const std::vector<float> factors = factors_of(first + shape.tensors.first, shape.elements);
    if (factors.empty()) continue;
    PackedChunk& chunk = change.chunks[i];
    std::vector<float> values(shape.elements);
    unpack(shape.tensors, {chunk.codec, chunk.bytes.view(), 1}, {}, values);
    std::ranges::transform(values, factors, values.begin(), std::multiplies());
    chunk = pack(shape.tensors, values, codec, static_cast<std::uint32_t>(i)).value_or(chunk);
  }
}

}  // namespace moshpit
