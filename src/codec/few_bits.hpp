// int2 and int1, with the best instructions of this machine. Pure, and private to codec/.
//
// A block of n <= 128 values is a bf16 scale, then n bits that are set for negative values. int2
// adds n bits that are set for values of three times the scale. Each plane of bits begins at the
// lowest bit of a byte, and is padded with zeros to whole bytes.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.hpp"
#include "moshpit/codec.hpp"

namespace moshpit {

// Elements that share a scale, which then costs an eighth of a bit for each.
inline constexpr std::size_t few_bits_block = 128;

// All functions below require such a codec.
constexpr bool has_few_bits(Codec codec) { return codec == Codec::int2 || codec == Codec::int1; }

constexpr std::size_t bit_plane_size(std::size_t elements) { return (elements + 7) / 8; }

constexpr std::size_t few_bits_size(Codec codec, std::size_t elements) {
  const std::size_t blocks = (elements + few_bits_block - 1) / few_bits_block;
  return blocks * sizeof(std::uint16_t) + (codec == Codec::int2 ? 2 : 1) * bit_plane_size(elements);
}

// As the bits of a bf16: the largest scale with which every level is finite.
constexpr std::uint16_t largest_few_bits_scale(Codec codec) {
  return codec == Codec::int2 ? 0x7eaa : 0x7f7f;
}

// lost = values - what is read back of them; `lost` may be null. Requires: finite values that are
// padded with zeros to whole blocks, and room for as many in `lost`.
void encode_few_bits(Codec codec, const float* values, std::size_t elements, std::byte* out,
                     float* lost);

// Requires: room for whole blocks in `out`.
void decode_few_bits(Codec codec, const std::byte* encoded, std::size_t elements, float* out);

// Whether no scale is negative, too large or NaN. Requires: few_bits_size() bytes.
bool has_valid_few_bits_scales(Codec codec, ByteView encoded);

}  // namespace moshpit
