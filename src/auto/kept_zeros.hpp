// KeptZeros: the weights of a fragment that a script holds at zero, as in pruning, although the
// anchor is not zero there. Compressed changes bring the anchor near zero, but never to it. Pure.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "codec/stretches.hpp"

namespace moshpit {

class KeptZeros {
 public:
  KeptZeros() = default;
  explicit KeptZeros(std::size_t chunks) : chunks_(chunks) {}

  // Of some hundred values from `first` on in the chunk. Threads may note different chunks at once.
  void note(std::size_t chunk, std::size_t first, std::span<const float> weights,
            const float* anchor);

  bool is_empty() const;
  std::vector<float> restored_in(std::span<const float> anchor,
                                 std::span<const ChunkShape> shapes) const;

 private:
  std::vector<std::vector<bool>> chunks_;  // each up to its last zero
};

}  // namespace moshpit
