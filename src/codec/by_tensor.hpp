// The functions of codec/codec.hpp for a chunk that may span several tensors. Pure.
//
// The part of each tensor is encoded like a chunk of its own, and the parts follow each other. So
// two tensors never share a scale. The bytes of a codec without scales do not depend on tensors.
#pragma once

#include <cstddef>
#include <span>

#include "codec/codec.hpp"

namespace moshpit {

// Where a chunk lies among the tensors of its vector. The default is inside one tensor.
struct ChunkTensors {
  std::span<const std::size_t> starts;  // of the vector's tensors, ascending
  std::size_t first = 0;                // the chunk's offset in the vector
};

std::size_t encoded_size(ChunkTensors tensors, Codec codec, std::size_t elements);

bool encode(ChunkTensors tensors, Codec codec, std::span<const float> values,
            std::span<std::byte> out, std::span<float> lost, std::span<const float> more);

// Reads the whole chunk.
void decode(ChunkTensors tensors, Codec codec, ByteView encoded, std::span<float> out);

bool weighted_sum(ChunkTensors tensors, std::span<const WeightedChunk> chunks,
                  std::span<float> out);

bool all_finite(ChunkTensors tensors, Codec codec, ByteView encoded, std::size_t elements);

}  // namespace moshpit
