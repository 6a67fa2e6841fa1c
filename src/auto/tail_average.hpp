// TailAverage: ends a run at the mean of the anchor over its last steps, instead of at its last
// value. The mean of peers that drift is a small difference of large changes, so the anchor swings
// from turn to turn. Training goes on as usual, and the last average takes the swings back. Pure.
#pragma once

#include <cstdint>
#include <span>

#include "base/packed.hpp"
#include "codec/stretches.hpp"

namespace moshpit {

// Of one fragment. A turn's `share` is the part of the last steps that come after it.
class TailAverage {
 public:
  // The anchor has moved by this mean. With a share of 1, the last steps have not begun.
  void add(std::span<const ChunkShape> shapes, const Packed& mean, double share);
  // What leads from the anchor to the tail average, given the last work, which may be empty.
  Packed last_change(std::span<const ChunkShape> shapes, const Packed& work, double share,
                     Codec codec);

 private:
  Packed beyond_;  // how far the anchor has gone beyond it
  std::uint32_t seed_ = 0;
};

}  // namespace moshpit
