#include "auto/tail_average.hpp"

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

Packed TailAverage::last_change(std::span<const ChunkShape> shapes, const Packed& work,
                                double share, Codec codec) {
  Packed change = packed_zeros(shapes, codec);
  mix_packed(shapes, change, 1, work, share, seed_);
  mix_packed(shapes, change, 1, beyond_, -1, seed_);
  return change;
}

}  // namespace moshpit
