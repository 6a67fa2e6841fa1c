// The inverse rotation of an int1 block in AVX2, for rotation.cpp. Pure.
//
// The transform of 128 signs is even and within +-128, so its half fits into signed bytes, and a
// whole block into four registers. Each holds four rows of eight values: their first halves in its
// lower 16 bytes, and their second halves in its upper ones.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <immintrin.h>

#include "codec/look_ahead.hpp"

// NOLINTBEGIN(portability-simd-intrinsics, *-avoid-c-arrays)
namespace moshpit::int1_avx2 {

using ByteTable = std::array<std::int8_t, 32>;

// Four registers, from value(register, byte).
template <class Value>
constexpr std::array<ByteTable, 4> tables_of(Value value) {
  std::array<ByteTable, 4> tables{};
  for (unsigned i = 0; i < 128; ++i)
    tables[i / 32][i % 32] = static_cast<std::int8_t>(value(i / 32, i % 32));
  return tables;
}

// Half of the transform of a nibble's four signs.
constexpr int of_nibble(unsigned column, unsigned nibble) {
  constexpr std::array<unsigned, 4> negative{0b0000, 0b1010, 0b1100, 0b0110};
  return 2 - std::popcount(nibble % 16 ^ negative[column]);
}

alignas(32) inline constexpr auto of_low_nibbles = tables_of(of_nibble);
alignas(32) inline constexpr auto of_high_nibbles = tables_of([](unsigned column, unsigned i) {
  return (i < 16 ? 1 : -1) * of_nibble(column, i);
});
alignas(32) inline constexpr auto signs_of_stages = tables_of([](unsigned stage, unsigned i) {
  return (i / 4 >> stage) % 2 == 0 ? 1 : -1;
});
// These shuffles put a row's values into the highest bytes of eight 32-bit numbers.
alignas(32) inline constexpr auto widenings = tables_of([](unsigned row, unsigned i) {
  return i % 4 == 3 ? 4 * row + i / 4 % 4 : 0x80;
});
inline constexpr float widened_unit = 0x1p-23F;

[[gnu::target("avx2"), gnu::always_inline]] inline __m256i loaded(const std::int8_t* bytes) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(bytes));
}

[[gnu::target("avx2"), gnu::always_inline]] inline void butterfly(__m256i& one, __m256i& other) {
  const __m256i sum = _mm256_add_epi8(one, other);
  other = _mm256_sub_epi8(one, other);
  one = sum;
}

[[gnu::target("avx2"), gnu::always_inline]] inline void transform_each_row(const std::byte* bits,
                                                                           __m256i* rows) {
  const __m256i bytes =
      _mm256_broadcastsi128_si256(_mm_loadu_si128(reinterpret_cast<const __m128i*>(bits)));
  const __m256i low = bytes & _mm256_set1_epi8(15);
  const __m256i high = _mm256_srli_epi16(bytes, 4) & _mm256_set1_epi8(15);
  __m256i columns[4];
#pragma GCC unroll 4
  for (std::size_t i = 0; i < 4; ++i) {
    columns[i] = _mm256_add_epi8(_mm256_shuffle_epi8(loaded(of_low_nibbles[i].data()), low),
                                 _mm256_shuffle_epi8(loaded(of_high_nibbles[i].data()), high));
  }
  const __m256i pairs[4] = {
      _mm256_unpacklo_epi8(columns[0], columns[1]), _mm256_unpacklo_epi8(columns[2], columns[3]),
      _mm256_unpackhi_epi8(columns[0], columns[1]), _mm256_unpackhi_epi8(columns[2], columns[3])};
  for (const std::size_t i : {0, 2}) {
    rows[i] = _mm256_unpacklo_epi16(pairs[i], pairs[i + 1]);
    rows[i + 1] = _mm256_unpackhi_epi16(pairs[i], pairs[i + 1]);
  }
}

// flips * the transform. `flips` has the order of the registers.
[[gnu::target("avx2"), gnu::always_inline]] inline void transform_block(const std::byte* bits,
                                                                        const std::int8_t* flips,
                                                                        __m256i* rows) {
  transform_each_row(bits, rows);
  butterfly(rows[0], rows[1]);
  butterfly(rows[2], rows[3]);
  butterfly(rows[0], rows[2]);
  butterfly(rows[1], rows[3]);
#pragma GCC unroll 4
  for (std::size_t i = 0; i < 4; ++i) {
    __m256i four = rows[i];
    four = _mm256_add_epi8(_mm256_sign_epi8(four, loaded(signs_of_stages[0].data())),
                           _mm256_shuffle_epi32(four, 0b10'11'00'01));
    four = _mm256_add_epi8(_mm256_sign_epi8(four, loaded(signs_of_stages[1].data())),
                           _mm256_shuffle_epi32(four, 0b01'00'11'10));
    rows[i] = _mm256_sign_epi8(four, loaded(flips + 32 * i));
  }
}

// out = from + scale * transform_block().
template <bool adds>
[[gnu::target("avx2,fma"), gnu::always_inline]] inline void rotate_from_bits(
    const std::byte* bits, float scale, const std::int8_t* flips, const float* from, float* out) {
  __m256i rows[4];
  transform_block(bits, flips, rows);
  const __m256 unit = _mm256_set1_ps(scale * widened_unit);
#pragma GCC unroll 16
  for (std::size_t row = 0; row < 16; ++row) {
    const __m256 values =
        _mm256_cvtepi32_ps(_mm256_shuffle_epi8(rows[row / 4], loaded(widenings[row % 4].data())));
    if (adds && row % 2 == 0) look_ahead(from + 8 * row, 2 * bytes_ahead);
    const __m256 more = adds ? _mm256_loadu_ps(from + 8 * row) : _mm256_setzero_ps();
    _mm256_storeu_ps(out + 8 * row, _mm256_fmadd_ps(values, unit, more));
  }
}

namespace avx512 {

// The same, two rows at a time.
template <bool adds>
[[gnu::target("avx2,avx512f,avx512bw"), gnu::always_inline]] inline void rotate_from_bits(
    const std::byte* bits, float scale, const std::int8_t* flips, const float* from, float* out) {
  __m256i rows[4];
  transform_block(bits, flips, rows);
  const __m512 unit = _mm512_set1_ps(scale * widened_unit);
#pragma GCC unroll 8
  for (std::size_t row = 0; row < 16; row += 2) {
    const __m512 values = _mm512_cvtepi32_ps(_mm512_shuffle_epi8(
        _mm512_broadcast_i64x4(rows[row / 4]), _mm512_loadu_si512(&widenings[row % 4])));
    if (adds) look_ahead(from + 8 * row, 2 * bytes_ahead);
    const __m512 more = adds ? _mm512_loadu_ps(from + 8 * row) : _mm512_setzero_ps();
    _mm512_storeu_ps(out + 8 * row, _mm512_fmadd_ps(values, unit, more));
  }
}

}  // namespace avx512
}  // namespace moshpit::int1_avx2
// NOLINTEND(portability-simd-intrinsics, *-avoid-c-arrays)
