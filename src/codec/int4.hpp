// The layout of an int4 block, and its scale. Pure, and private to codec/.
//
// A block is a bf16 scale and 32 bytes. Byte i holds element i in its low four bits and element
// i + 32 in its high four, in two's complement. The last block of a chunk is padded with zeros.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>

namespace moshpit {

// Elements that share a scale. docs/internals/data-path.md says why so many.
inline constexpr std::size_t int4_block = 64;
inline constexpr std::size_t int4_half = int4_block / 2;
inline constexpr std::size_t int4_scale_size = sizeof(std::uint16_t);
inline constexpr std::size_t int4_block_size = int4_scale_size + int4_half;

// Where the block of this element begins.
constexpr std::size_t int4_offset(std::size_t element) {
  return element / int4_block * int4_block_size;
}

inline float load_int4_scale(const std::byte* block) {
  std::uint16_t bits = 0;
  std::memcpy(&bits, block, sizeof(bits));
  return std::bit_cast<float>(std::uint32_t{bits} << 16U);
}

// There are 7 steps on each side of zero. Truncation to bf16 leaves the largest value below 7.06
// steps. Products with a subnormal scale would not be exact, so such a block becomes zeros.
inline void store_int4_scale(float largest, std::byte* block) {
  const float exact = largest / 7;
  const float scale = exact < std::numeric_limits<float>::min() ? 0 : exact;
  const auto bits = static_cast<std::uint16_t>(std::bit_cast<std::uint32_t>(scale) >> 16U);
  std::memcpy(block, &bits, sizeof(bits));
}

}  // namespace moshpit
