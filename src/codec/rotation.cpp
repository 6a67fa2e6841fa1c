#include "codec/rotation.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/random.hpp"
#include "codec/targets.hpp"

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

}  // namespace
}  // namespace HWY_NAMESPACE
}  // namespace moshpit
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace moshpit {

HWY_EXPORT(rotate_here);

Rotation::Rotation(std::uint32_t seed) {
  constexpr std::size_t word = 64;
  Random random(seed);
  for (std::size_t first = 0; first < block; first += word) {
    const std::uint64_t bits = random.next();
    for (std::size_t i = 0; i < word; ++i)
      signs_[first + i] = 1 - 2 * static_cast<float>(bits >> i & 1U);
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
