// The inner loops of the codecs, with the best instructions of this machine. Private to codec/.
//
// Each works on a whole block: codec_block elements. Pointers need no alignment. `scale` is used by
// int8 only. None takes int2 or int1, whose kernels are in codec/few_bits.hpp.
#pragma once

#include <cstddef>
#include <span>

#include "moshpit/codec.hpp"

namespace moshpit {

// lost = values - what is read back of them; `lost` may be null.
void encode_block(Codec codec, const float* values, float scale, std::byte* out, float* lost);
void decode_block(Codec codec, const std::byte* encoded, float scale, float* out);

// out = the sum of weight * value, in this order and in fp64, to the nearest float; false if one of
// them is not finite.
struct WeightedBlock {
  Codec codec;
  const std::byte* encoded;
  float scale;
  double weight;
};
bool mean_block(std::span<const WeightedBlock> blocks, float* out);

// Any byte of int8 is finite, since its scale lies elsewhere. int4 also fails for a negative scale.
bool is_finite_block(Codec codec, const std::byte* encoded);

// Copies fp32 values as they are; false if one of them is not finite.
bool copy_finite_block(const std::byte* encoded, float* out);

// out = values + more; `more` may be null. Returns the largest magnitude, which is not finite if
// one of them is not.
float sum_block(const float* values, const float* more, float* out);
// What is not finite afterwards becomes zero.
void multiply_block(float factor, float* values);

const char* kernel_target();

}  // namespace moshpit
