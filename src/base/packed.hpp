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
};

}  // namespace moshpit
