#include "codec/few_bits.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>

#include "codec/look_ahead.hpp"
#include "codec/targets.hpp"

// Highway compiles this file once for every instruction set.
#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "codec/few_bits.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace moshpit {
namespace HWY_NAMESPACE {
namespace {

namespace hn = hwy::HWY_NAMESPACE;

// A block is summed as rows of so many columns, whatever the width of a vector. Every instruction
// set therefore adds in the same order. A row is also one byte of a plane.
constexpr std::size_t columns = 8;
constexpr std::size_t rows = few_bits_block / columns;

using Floats = hn::CappedTag<float, columns>;
using Row = std::array<float, columns>;
using Plane = std::array<std::uint8_t, rows>;

struct Block {
  std::uint16_t scale = 0;
  Plane negative{};
  Plane outer{};
};

alignas(sizeof(Row)) constexpr auto levels = factors_of_bytes(3);

HWY_INLINE float total_of(const Row& row) {
  return ((row[0] + row[1]) + (row[2] + row[3])) + ((row[4] + row[5]) + (row[6] + row[7]));
}

// Requires: the columns of a row come in order.
HWY_INLINE void put_bits(hn::Mask<Floats> mask, std::size_t column, std::uint8_t& byte) {
  std::array<std::uint8_t, 8> bits{};  // the room that Highway asks for
  hn::StoreMaskBits(Floats(), mask, bits.data());
  byte = static_cast<std::uint8_t>(column == 0 ? bits[0] : byte | bits[0] << column);
}

struct Sums {
  float magnitudes;
  float squares;  // for int2 only
};

template <Codec codec>
HWY_INLINE Sums sums_of(const float* values) {
  const Floats floats;
  Row magnitudes{};
  Row squares{};
  for (std::size_t column = 0; column < columns; column += hn::Lanes(floats)) {
    auto magnitude = hn::Zero(floats);
    auto square = hn::Zero(floats);
    // Two rows at a time halve the chain of additions that wait for each other.
    for (std::size_t i = column; i < few_bits_block; i += 2 * columns) {
      const auto a = hn::Abs(hn::LoadU(floats, values + i));
      const auto b = hn::Abs(hn::LoadU(floats, values + i + columns));
      magnitude = hn::Add(magnitude, hn::Add(a, b));
      if (codec == Codec::int2) square = hn::Add(square, hn::Add(hn::Mul(a, a), hn::Mul(b, b)));
    }
    hn::StoreU(magnitude, floats, &magnitudes[column]);
    hn::StoreU(square, floats, &squares[column]);
  }
  return {total_of(magnitudes), total_of(squares)};
}

// Returns the sum of the magnitudes that it marked.
HWY_INLINE float mark_above(float threshold, const float* values, Plane& plane) {
  const Floats floats;
  Row sums{};
  for (std::size_t column = 0; column < columns; column += hn::Lanes(floats)) {
    auto sum = hn::Zero(floats);
    for (std::size_t row = 0; row < rows; ++row) {
      const auto magnitude = hn::Abs(hn::LoadU(floats, values + row * columns + column));
      const auto is_above = hn::Gt(magnitude, hn::Set(floats, threshold));
      sum = hn::Add(sum, hn::IfThenElseZero(is_above, magnitude));
      put_bits(is_above, column, plane[row]);
    }
    hn::StoreU(sum, floats, &sums[column]);
  }
  return total_of(sums);
}

// No level is zero. Zeros get pseudo-random signs, which cancel between peers and between steps.
HWY_INLINE void mark_negative(const float* values, float seed, Plane& plane) {
  constexpr std::uint64_t golden_ratio = 0x9e3779b97f4a7c15;  // of Fibonacci hashing
  const Row& coins = signs_of_bytes[std::bit_cast<std::uint32_t>(seed) * golden_ratio >> 56U];
  const Floats floats;
  const auto tiny = hn::Set(floats, std::numeric_limits<float>::min());
  for (std::size_t column = 0; column < columns; column += hn::Lanes(floats)) {
    auto threshold = hn::Mul(tiny, hn::LoadU(floats, &coins[column]));
    for (std::size_t row = 0; row < rows; ++row) {
      const auto value = hn::LoadU(floats, values + row * columns + column);
      put_bits(hn::Lt(value, hn::ZeroIfNegative(threshold)), column, plane[row]);
      threshold = hn::Neg(threshold);
    }
  }
}

// Chooses the levels, and returns the scale that has the least squared error with them.
template <Codec codec>
HWY_INLINE float fit(const float* values, float count, Sums sums, Plane& outer) {
  const float mean = sums.magnitudes / count;
  if (codec == Codec::int1) return mean;
  const float above = mark_above(std::sqrt(sums.squares / count), values, outer);
  const auto words = std::bit_cast<std::array<std::uint64_t, 2>>(outer);
  const auto marked = static_cast<float>(hwy::PopCount(words[0]) + hwy::PopCount(words[1]));
  const float product = sums.magnitudes + 2 * above;  // of the values and their levels
  const float scale = product / (count + 8 * marked);
  if (marked < count && scale * product > mean * sums.magnitudes) return scale;
  outer = {};  // one level fits similar magnitudes better than two
  return mean;
}

// The same for values whose squares would overflow or underflow.
template <Codec codec>
HWY_NOINLINE float fit_rescaled(const float* values, float count, float factor, Plane& outer) {
  std::array<float, few_bits_block> scaled{};
  for (std::size_t i = 0; i < few_bits_block; ++i) scaled[i] = values[i] * factor;
  return fit<codec>(scaled.data(), count, sums_of<codec>(scaled.data()), outer) / factor;
}

template <Codec codec>
HWY_INLINE Block block_of(const float* values, std::size_t elements) {
  // The square of a sum between 1 / safe and safe is a normal float. `shift` brings others there.
  constexpr float safe = 0x1p50F;
  constexpr float shift = 0x1p90F;
  Block block;
  const auto count = static_cast<float>(elements);
  const Sums sums = sums_of<codec>(values);
  mark_negative(values, sums.magnitudes, block.negative);
  const bool is_tiny = sums.magnitudes > 0 && sums.magnitudes < 1 / safe;
  const float scale =
      is_tiny || sums.magnitudes > safe
          ? fit_rescaled<codec>(values, count, is_tiny ? shift : 1 / shift, block.outer)
          : fit<codec>(values, count, sums, block.outer);
  if (scale < std::numeric_limits<float>::min()) return {};  // one encoding for a block of zeros
  store_few_bits_scale(codec, scale, &block.scale);
  if (elements < few_bits_block)
    block.negative[elements / columns] &= (1U << elements % columns) - 1;
  return block;
}

// out = the block's values, or `minuend` minus them if that is not null.
template <Codec codec>
HWY_INLINE void expand(const Block& block, const float* minuend, float* out) {
  const Floats floats;
  const auto scale = hn::Set(floats, std::bit_cast<float>(std::uint32_t{block.scale} << 16U));
  for (std::size_t row = 0; row < rows; ++row) {
    look_ahead(out + row * columns);
    for (std::size_t column = 0; column < columns; column += hn::Lanes(floats)) {
      const std::size_t i = row * columns + column;
      auto value = hn::Mul(scale, hn::LoadU(floats, &signs_of_bytes[block.negative[row]][column]));
      if (codec == Codec::int2) {
        value = hn::Mul(value, hn::LoadU(floats, &levels[block.outer[row]][column]));
      }
      if (minuend != nullptr) value = hn::Sub(hn::LoadU(floats, minuend + i), value);
      hn::StoreU(value, floats, out + i);
    }
  }
}

// With a constant size, the copy of a whole plane is one instruction.
HWY_INLINE void copy_plane(void* to, const void* from, std::size_t elements) {
  if (elements == few_bits_block) {
    std::memcpy(to, from, sizeof(Plane));
  } else {
    std::memcpy(to, from, bit_plane_size(elements));
  }
}

template <Codec codec>
void encode_blocks(const float* values, std::size_t elements, std::byte* out, float* lost) {
  for (std::size_t first = 0; first < elements; first += few_bits_block) {
    const std::size_t count = std::min(few_bits_block, elements - first);
    const Block block = block_of<codec>(values + first, count);
    std::memcpy(out, &block.scale, sizeof(block.scale));
    std::byte* const planes = out + sizeof(block.scale);
    copy_plane(planes, block.negative.data(), count);
    if (codec == Codec::int2) copy_plane(planes + bit_plane_size(count), block.outer.data(), count);
    if (lost != nullptr) expand<codec>(block, values + first, lost + first);
    out += few_bits_size(codec, count);
  }
}

template <Codec codec>
void decode_blocks(const std::byte* encoded, std::size_t elements, float* out) {
  for (std::size_t first = 0; first < elements; first += few_bits_block) {
    const std::size_t count = std::min(few_bits_block, elements - first);
    Block block;
    std::memcpy(&block.scale, encoded, sizeof(block.scale));
    const std::byte* const planes = encoded + sizeof(block.scale);
    copy_plane(block.negative.data(), planes, count);
    if (codec == Codec::int2) copy_plane(block.outer.data(), planes + bit_plane_size(count), count);
    expand<codec>(block, nullptr, out + first);
    encoded += few_bits_size(codec, count);
  }
}

void encode_bits_here(Codec codec, const float* values, std::size_t elements, std::byte* out,
                      float* lost) {
  if (codec == Codec::int2) return encode_blocks<Codec::int2>(values, elements, out, lost);
  encode_blocks<Codec::int1>(values, elements, out, lost);
}

void decode_bits_here(Codec codec, const std::byte* encoded, std::size_t elements, float* out) {
  if (codec == Codec::int2) return decode_blocks<Codec::int2>(encoded, elements, out);
  decode_blocks<Codec::int1>(encoded, elements, out);
}

}  // namespace
}  // namespace HWY_NAMESPACE
}  // namespace moshpit
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace moshpit {

HWY_EXPORT(encode_bits_here);
HWY_EXPORT(decode_bits_here);

void encode_few_bits(Codec codec, const float* values, std::size_t elements, std::byte* out,
                     float* lost) {
  HWY_DYNAMIC_DISPATCH(encode_bits_here)(codec, values, elements, out, lost);
}

void decode_few_bits(Codec codec, const std::byte* encoded, std::size_t elements, float* out) {
  HWY_DYNAMIC_DISPATCH(decode_bits_here)(codec, encoded, elements, out);
}

bool has_valid_few_bits_scales(Codec codec, ByteView encoded) {
  for (std::size_t at = 0; at < encoded.size(); at += few_bits_size(codec, few_bits_block)) {
    std::uint16_t scale = 0;
    std::memcpy(&scale, &encoded[at], sizeof(scale));
    if (scale > largest_few_bits_scale(codec)) return false;
  }
  return true;
}

}  // namespace moshpit
#endif
