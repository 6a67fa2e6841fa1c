// Packed: a change of the weights in a few bits a value, as auto mode queues and sends it.
// codec/packing.hpp writes and reads the bytes. Copies are cheap, and any thread may use them.
#pragma once

#include <cstddef>
#include <vector>

#include "base/shared_bytes.hpp"
#include "moshpit/codec.hpp"

namespace moshpit {

struct PackedChunk {
  Codec codec = Codec::int1;
  SharedBytes bytes;  // empty: there is no such change, and it must not be read
};

struct Packed {
  std::size_t elements = 0;
  std::vector<PackedChunk> chunks;  // as ChunkLayout(elements) cuts them

  bool empty() const { return chunks.empty(); }
  PackedChunk at(std::size_t chunk) const { return empty() ? PackedChunk() : chunks[chunk]; }
};

// What the owner of a chunk carries over from one mean to the next. Its residual is added to the
// sum of the contributions, and then becomes the total of these shares.
struct Carry {
  double of_error = 1;  // of rounding that sum
  double of_sum = 0;
  double of_residual = 0;
};

}  // namespace moshpit
