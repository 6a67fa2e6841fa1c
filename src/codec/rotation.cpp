#include "codec/rotation.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>

#include "base/random.hpp"
#include "codec/few_bits.hpp"
#include "codec/look_ahead.hpp"
#include "codec/targets.hpp"
#if defined(__x86_64__) || defined(__i386__)
#include "codec/int1_avx2.hpp"
#endif

// Highway compiles this file once for every instruction set.
#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "codec/rotation.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace moshpit {
namespace HWY_NAMESPACE {
namespace {

// A row has eight values with every instruction set, so all of them add in the same order.
using Octet = float __attribute__((vector_size(32)));
using OctetBits = std::int32_t __attribute__((vector_size(32)));
constexpr std::size_t octet = 8;

// A product with 1 or -1 is exact, so fusing it with the sum changes no bit.
HWY_INLINE void flip_and_add(Octet& row, const Octet& signs, const Octet& more) {
#if HWY_ARCH_X86 && HWY_TARGET <= HWY_AVX2
  row = hwy::HWY_NAMESPACE::MulAdd(hwy::HWY_NAMESPACE::Vec256<float>{row}, {signs}, {more}).raw;
#else
  row = more + row * signs;
#endif
}

HWY_INLINE void transform_within(Octet& row) {
  const Octet ones{1, -1, 1, -1, 1, -1, 1, -1};
  const Octet twos{1, 1, -1, -1, 1, 1, -1, -1};
  const Octet fours{1, 1, 1, 1, -1, -1, -1, -1};
  flip_and_add(row, ones, __builtin_shufflevector(row, row, 1, 0, 3, 2, 5, 4, 7, 6));
  flip_and_add(row, twos, __builtin_shufflevector(row, row, 2, 3, 0, 1, 6, 7, 4, 5));
  flip_and_add(row, fours, __builtin_shufflevector(row, row, 4, 5, 6, 7, 0, 1, 2, 3));
}

template <std::size_t count>
HWY_INLINE void transform_across(Octet* rows) {
  if constexpr (count > 1) {
    constexpr std::size_t half = count / 2;
    transform_across<half>(rows);
    transform_across<half>(rows + half);
#pragma GCC unroll 8
    for (std::size_t i = 0; i < half; ++i) {
      const Octet first = rows[i];
      rows[i] = first + rows[i + half];
      rows[i + half] = first - rows[i + half];
    }
  }
}

template <std::size_t count, bool is_forward>
HWY_INLINE void rotate_block(float* values, const float* signs) {
  constexpr std::int32_t exponent = 0x7f800000;
  Octet rows[count];  // NOLINT(*-avoid-c-arrays): std::array would drop the vector attribute
  Octet factors;
#pragma GCC unroll 16
  for (std::size_t i = 0; i < count; ++i) {
    std::memcpy(&rows[i], values + i * octet, sizeof(Octet));
    std::memcpy(&factors, signs + i * octet, sizeof(Octet));
    if (is_forward) rows[i] *= factors * (1.0F / (count * octet));
    transform_within(rows[i]);
  }
  transform_across<count>(rows);
#pragma GCC unroll 16
  for (std::size_t i = 0; i < count; ++i) {
    std::memcpy(&factors, signs + i * octet, sizeof(Octet));
    const OctetBits is_finite = (reinterpret_cast<OctetBits>(rows[i]) & exponent) != exponent;
    if (!is_forward) rows[i] = is_finite ? rows[i] * factors : Octet{};
    std::memcpy(values + i * octet, &rows[i], sizeof(Octet));
  }
}

template <std::size_t count, bool is_forward>
void rotate_blocks(float* values, std::size_t size, const float* signs) {
  for (; size >= count * octet; size -= count * octet, values += count * octet) {
    rotate_block<count, is_forward>(values, signs);
  }
  if constexpr (count > 1) rotate_blocks<count / 2, is_forward>(values, size, signs);
}

void rotate_here(bool is_forward, float* values, std::size_t size, const float* signs) {
  constexpr std::size_t count = Rotation::block / octet;
  if (is_forward) return rotate_blocks<count, true>(values, size, signs);
  rotate_blocks<count, false>(values, size, signs);
}

constexpr std::size_t block_rows = Rotation::block / octet;
constexpr std::size_t int1_size = few_bits_size(Codec::int1, Rotation::block);

HWY_INLINE std::byte sign_bits_of(const Octet& row) {
#if HWY_ARCH_X86 && HWY_TARGET <= HWY_AVX2
  return static_cast<std::byte>(_mm256_movemask_ps(row));
#else
  const OctetBits bits =
      reinterpret_cast<OctetBits>(row) >> 31 & OctetBits{1, 2, 4, 8, 16, 32, 64, 128};
  return static_cast<std::byte>(bits[0] | bits[1] | bits[2] | bits[3] | bits[4] | bits[5] |
                                bits[6] | bits[7]);
#endif
}

HWY_INLINE void make_positive(Octet& row) {
  row = reinterpret_cast<Octet>(reinterpret_cast<OctetBits>(row) & 0x7fffffff);
}

// Returns the mean magnitude of the rotated values.
HWY_INLINE float rotate_to_bits(const float* values, const float* signs, std::byte* bits) {
  Octet rows[block_rows];  // NOLINT(*-avoid-c-arrays): as above
  constexpr std::size_t half = block_rows / 2;
#pragma GCC unroll 16
  for (std::size_t i = 0; i < block_rows; ++i) {
    Octet factors;
    std::memcpy(&rows[i], values + i * octet, sizeof(Octet));
    std::memcpy(&factors, signs + i * octet, sizeof(Octet));
    rows[i] *= factors;
    transform_within(rows[i]);
    if (i % half == half - 1) transform_across<half>(rows + i + 1 - half);
  }
  Octet sum{};
#pragma GCC unroll 8
  for (std::size_t i = 0; i < half; ++i) {
    Octet first = rows[i] + rows[i + half];
    Octet second = rows[i] - rows[i + half];
    bits[i] = sign_bits_of(first);
    bits[i + half] = sign_bits_of(second);
    make_positive(first);
    make_positive(second);
    sum += first + second;
  }
  sum += __builtin_shufflevector(sum, sum, 4, 5, 6, 7, 0, 1, 2, 3);
  sum += __builtin_shufflevector(sum, sum, 2, 3, 0, 1, 6, 7, 4, 5);
  return (sum[0] + sum[1]) / (Rotation::block * Rotation::block);
}

bool to_int1_here(std::span<const float> values, const float* signs, std::byte* out,
                  const float* stream) {
  for (std::size_t i = 0; i < values.size(); i += Rotation::block, out += int1_size) {
    for (std::size_t row = 0; row < block_rows; row += 2)
      look_ahead(stream + i + row * octet, values.size_bytes());
    const float scale = rotate_to_bits(&values[i], signs, out + sizeof(std::uint16_t));
    if (!(scale <= std::numeric_limits<float>::max())) return false;
    store_few_bits_scale(Codec::int1, scale, out);
  }
  return true;
}

#if HWY_ARCH_X86 && HWY_TARGET <= HWY_AVX2
#if HWY_TARGET <= HWY_AVX3
using int1_avx2::avx512::rotate_from_bits;
#else
using int1_avx2::rotate_from_bits;
#endif
HWY_INLINE const std::int8_t* signs_of(const Rotation& rotation) { return rotation.flips().data(); }
#else
HWY_INLINE const float* signs_of(const Rotation& rotation) { return rotation.signs().data(); }

// For each byte of signs, what transform_within() makes of them.
constexpr std::array<std::array<float, octet>, 256> transforms_of_bytes() {
  std::array<std::array<float, octet>, 256> table{};
  for (unsigned byte = 0; byte < table.size(); ++byte) {
    for (unsigned i = 0; i < octet * octet; ++i) {
      const unsigned flips =
          (byte >> i % octet) + static_cast<unsigned>(std::popcount(i / octet & i));
      table[byte][i / octet] += flips % 2 == 0 ? 1.0F : -1.0F;
    }
  }
  return table;
}
alignas(sizeof(Octet)) constexpr auto transformed_bytes = transforms_of_bytes();

// The transform adds small whole numbers, so it is exact in any order.
template <bool adds>
HWY_INLINE void rotate_from_bits(const std::byte* bits, float scale, const float* signs,
                                 const float* from, float* out) {
  Octet rows[block_rows];  // NOLINT(*-avoid-c-arrays): as above
  constexpr std::size_t half = block_rows / 2;
#pragma GCC unroll 16
  for (std::size_t i = 0; i < block_rows; ++i) {
    std::memcpy(&rows[i], &transformed_bytes[std::to_integer<unsigned>(bits[i])], sizeof(Octet));
    if (i % half == half - 1) transform_across<half>(rows + i + 1 - half);
  }
#pragma GCC unroll 16
  for (std::size_t i = 0; i < block_rows; ++i) {
    Octet row = i < half ? rows[i] + rows[i + half] : rows[i - half] - rows[i];
    Octet factors;
    Octet more{};
    std::memcpy(&factors, signs + i * octet, sizeof(Octet));
    if (adds) std::memcpy(&more, from + i * octet, sizeof(Octet));
    row = more + scale * (row * factors + 0);  // as with whole numbers, no zero is negative
    std::memcpy(out + i * octet, &row, sizeof(Octet));
  }
}
#endif

void from_int1_here(const std::byte* encoded, float factor, const Rotation& rotation,
                    const float* from, std::span<float> out) {
  for (std::size_t i = 0; i < out.size(); i += Rotation::block, encoded += int1_size) {
    look_ahead(encoded, bytes_ahead / 2);
    const float scale = Rotation::exact_scale(factor * load_few_bits_scale(encoded));
    const std::byte* const bits = encoded + sizeof(std::uint16_t);
    if (from == nullptr) {
      rotate_from_bits<false>(bits, scale, signs_of(rotation), nullptr, &out[i]);
    } else {
      rotate_from_bits<true>(bits, scale, signs_of(rotation), from + i, &out[i]);
    }
  }
}

}  // namespace
}  // namespace HWY_NAMESPACE
}  // namespace moshpit
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace moshpit {

HWY_EXPORT(rotate_here);
HWY_EXPORT(to_int1_here);
HWY_EXPORT(from_int1_here);

Rotation::Rotation(std::uint32_t seed)
    : to_int1_(&HWY_DYNAMIC_DISPATCH(to_int1_here)),
      from_int1_(&HWY_DYNAMIC_DISPATCH(from_int1_here)) {
  constexpr std::size_t word = 64;
  Random random(seed);
  for (std::size_t first = 0; first < block; first += word) {
    const std::uint64_t bits = random.next();
    for (std::size_t i = 0; i < word; i += 8) {
      std::ranges::copy(signs_of_bytes[bits >> i & 0xffU], &signs_[first + i]);
    }
  }
#pragma GCC unroll 128
  for (std::size_t i = 0; i < block; ++i) {
    flips_[i / 32 * 32 + i / 4 % 2 * 16 + i / 8 % 4 * 4 + i % 4] =
        static_cast<std::int8_t>(signs_[i]);
  }
}

std::size_t Rotation::padded(std::size_t elements) {
  const std::size_t rest = elements % block;
  return rest == 0 ? elements : elements - rest + std::max<std::size_t>(8, std::bit_ceil(rest));
}

void Rotation::forward(std::span<float> values) const {
  HWY_DYNAMIC_DISPATCH(rotate_here)(true, values.data(), values.size(), signs_.data());
}

void Rotation::inverse(std::span<float> values) const {
  HWY_DYNAMIC_DISPATCH(rotate_here)(false, values.data(), values.size(), signs_.data());
}

}  // namespace moshpit
#endif
