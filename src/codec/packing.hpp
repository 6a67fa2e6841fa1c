// The operations on a packed chunk (base/packed.hpp): pack() turns values into bits, reduce() turns
// several peers' bits into those of their mean, and add_packed() applies bits to values. Pure, and
// the same bits on every machine.
//
// A chunk is the 32-bit seed of its rotation, then each tensor's rotated values in the chunk's
// codec, then the list of its magnified values if it has any (magnified.hpp), then a mask for each
// block in which only some values are zero: the block's 16-bit index, and 128 bits that are set for
// those values. So a zero stays exactly zero.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/packed.hpp"
#include "codec/magnified.hpp"
#include "codec/stretches.hpp"

namespace moshpit {

// The chunks of one vector.
std::vector<ChunkShape> chunk_shapes(std::size_t elements, std::span<const std::size_t> starts);

// Nothing if a value is not finite. Requires: has_scales(codec), and fewer than 65,536 values.
std::optional<PackedChunk> pack(ChunkTensors tensors, std::span<const float> values, Codec codec,
                                std::uint32_t seed, std::span<const Magnified> magnified = {});
// A change of zero, which is as long as any other.
Packed packed_zeros(std::span<const ChunkShape> shapes, Codec codec);

// Whether foreign bytes are a packed chunk of this shape. If so, they unpack to finite values.
bool is_packed(const ChunkShape& shape, Codec codec, ByteView bytes);

// The squared norm, estimated from the scales alone: exact in int1, and otherwise for values that
// the rotation has made normal. No bits can make it 12 times larger. A chunk with magnified
// values is unpacked instead. Requires: is_packed().
double packed_squares(const ChunkShape& shape, Codec codec, ByteView bytes);

// out = from + factor * chunk. `from` may be `out`, or empty for zeros. Requires: is_packed().
void unpack(ChunkTensors tensors, const WeightedChunk& chunk, std::span<const float> from,
            std::span<float> out);
inline void add_packed(ChunkTensors tensors, const WeightedChunk& chunk, std::span<float> values) {
  unpack(tensors, chunk, values, values);
}

struct Reduction {
  Codec codec = Codec::int1;
  std::uint32_t seed = 0;
  std::vector<float>* residual = nullptr;  // of this chunk, or nothing
  Carry carry{};
};

// The packed sum of weight * chunk, scaled so that its rounding has no bias. A sum that is not
// finite counts as zero. It magnifies the same values as the heaviest chunk that has any.
PackedChunk reduce(const ChunkShape& shape, std::span<const WeightedChunk> chunks,
                   const Reduction& how);

// own = of_own * own + of_other * other, in the codec of `own`. What `other` lacks counts as zero.
// Each chunk advances the seed.
void mix_packed(std::span<const ChunkShape> shapes, Packed& own, double of_own, const Packed& other,
                double of_other, std::uint32_t& seed);

}  // namespace moshpit
