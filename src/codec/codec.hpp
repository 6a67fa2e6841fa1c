// The wire codecs (moshpit/codec.hpp): from fp32 values to bytes, from bytes to values and sums.
// Pure, and the same bits on every machine, whatever instructions it has.
//
// Encoded bytes are little-endian and need not be aligned. int8 is the fp32 scales of all blocks,
// then a signed byte an element. A scale has 17 significant bits, so that scale * byte is exact and
// encoding what was decoded gives the same bytes.
// codec/int4.hpp has the layout of int4, and codec/few_bits.hpp that of int2 and int1.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "base/bytes.hpp"
#include "moshpit/codec.hpp"

namespace moshpit {

// Elements that share a scale in int8, counted from a chunk's first one; pieces of a chunk begin at
// multiples of it. docs/internals/data-path.md says why so many.
inline constexpr std::size_t codec_block = 512;

// Never overflows for a number of elements of 32 bits.
std::size_t encoded_size(Codec codec, std::size_t elements);

// What is lost goes to `lost`, if it has any room: lost[i] = values[i] - what is read back of it.
// With `more`, values[i] + more[i] stands for values[i] everywhere. False if one of them is not
// finite, and what is in `out` and `lost` then is not said. Requires: room for exactly
// encoded_size(), and as many lost and more as values, or none.
bool encode(Codec codec, std::span<const float> values, std::span<std::byte> out,
            std::span<float> lost = {}, std::span<const float> more = {});

// Reads out.size() elements of a chunk of `elements`, from the first-th on.
// Requires: encoded_size() bytes, a multiple of codec_block as `first`, and that the elements are
// there.
void decode(Codec codec, ByteView encoded, std::size_t elements, std::size_t first,
            std::span<float> out);

// One contributor's chunk, and how much of it goes into a sum.
struct WeightedChunk {
  Codec codec = Codec::fp32;
  ByteView encoded;
  double weight = 0;
};

// out[i] = the sum of weight * value[i] over all chunks, in their order: products and sums are
// rounded to fp64 each, as if decoded first, and the last sum to the nearest float. False if one of
// the sums is not finite. Requires: encoded_size() bytes of as many elements as `out` has, in each.
bool weighted_sum(std::span<const WeightedChunk> chunks, std::span<float> out);

// out[i] = values[i] + more[i]; false if one of them is not finite. Requires: as many everywhere;
// `out` may be either of them.
bool add_values(std::span<const float> values, std::span<const float> more, std::span<float> out);

// values[i] *= factor, or 0 where that is not finite.
void multiply(std::span<float> values, float factor);

// Whether foreign bytes decode to neither infinity nor NaN, with no scale below zero.
// Requires: encoded_size() bytes.
bool all_finite(Codec codec, ByteView encoded, std::size_t elements);

// Copies values of fp32. False if one of them is not finite, and what is in `out` then is not said.
// Requires: as many bytes as `out` has.
bool copy_finite(ByteView encoded, std::span<float> out);

// At most so far does a value that was encoded and decoded lie from `value`. Codecs with scales
// ask for the `largest` |x| of the block, or of more than the block.
double encoding_error(Codec codec, float value, float largest);

// The instructions in use, for a person: "AVX2".
std::string_view simd_target();

}  // namespace moshpit
