#include "auto/tail_average.hpp"

#include <utility>

#include "codec/packing.hpp"

namespace moshpit {

void TailAverage::add(std::span<const ChunkShape> shapes, const Packed& mean, double share) {
  if (share >= 1) {
    beyond_ = {};
    return;
  }
  if (beyond_.empty()) beyond_ = packed_zeros(shapes, Codec::int8);
  mix_packed(shapes, beyond_, 1, mean, 1 - share, seed_);
}

void TailAverage::finish(std::span<const ChunkShape> shapes, Packed& work, double share) {
  if (share < 1) mix_packed(shapes, work, share, std::exchange(beyond_, {}), -1, seed_);
}

}  // namespace moshpit
