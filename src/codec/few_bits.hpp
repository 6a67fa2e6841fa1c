// int2 and int1, with the best instructions of this machine. Pure, and private to codec/.
//
// A block of n <= 128 values is a bf16 scale, then n bits that are set for negative values. int2
// adds n bits that are set for values of three times the scale. Each plane of bits begins at the
// lowest bit of a byte, and is padded with zeros to whole bytes.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>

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

// For each byte of a plane, the factors that it stands for.
constexpr std::array<std::array<float, 8>, 256> factors_of_bytes(float if_set) {
  std::array<std::array<float, 8>, 256> table{};
  for (std::size_t byte = 0; byte < table.size(); ++byte) {
    for (std::size_t i = 0; i < 8; ++i) table[byte][i] = (byte >> i & 1U) != 0 ? if_set : 1;
  }
  return table;
}
alignas(32) inline constexpr auto signs_of_bytes = factors_of_bytes(-1);

inline float load_few_bits_scale(const std::byte* block) {
  std::uint16_t bits = 0;
  std::memcpy(&bits, block, sizeof(bits));
  return std::bit_cast<float>(std::uint32_t{bits} << 16U);
}

// The nearest valid one. Requires: scale >= 0.
inline void store_few_bits_scale(Codec codec, float scale, void* block) {
  const float normal = scale < std::numeric_limits<float>::min() ? 0 : scale;
  const std::uint32_t nearest = (std::bit_cast<std::uint32_t>(normal) + 0x8000U) >> 16U;
  const auto bits = std::min(static_cast<std::uint16_t>(nearest), largest_few_bits_scale(codec));
  std::memcpy(block, &bits, sizeof(bits));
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
