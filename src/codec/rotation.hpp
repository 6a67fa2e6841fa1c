// Rotation: random signs, then a Hadamard transform of each block. It spreads a large value over
// its block, so the rounding error no longer depends on how unequal the values are. Pure, and the
// same bits with any instruction set.
#pragma once

#include <array>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>

namespace moshpit {

class Rotation {
 public:
  // The values that share a scale in int1 and int2.
  static constexpr std::size_t block = 128;

  explicit Rotation(std::uint32_t seed);

  // The length with a last block that is filled up to a power of two, and to at least 8.
  static std::size_t padded(std::size_t elements);

  // Both work in place, and require a padded() length. The forward transform divides by the
  // block's length, so it cannot overflow. The inverse turns what would overflow into zeros.
  void forward(std::span<float> values) const;
  void inverse(std::span<float> values) const;

  // The same together with the codec int1, while a block is in the registers. Both require whole
  // blocks. The first is false if a value is not finite, or too large for this way. Meanwhile it
  // prefetches the next values.size() floats after those at `stream`.
  bool forward_to_int1(std::span<const float> values, std::byte* out, const float* stream) const {
    return to_int1_(values, signs_.data(), out, stream);
  }
  // out = from + factor * the values. `from` may be `out`, or null for zeros.
  void inverse_of_int1(const std::byte* encoded, float factor, const float* from,
                       std::span<float> out) const {
    from_int1_(encoded, factor, *this, from, out);
  }
  // The scale that this uses for factor * scale. It is cut to 16 bits, and is zero near the ends of
  // a float's range, so that its products with the transform are exact.
  static float exact_scale(float scale) {
    const bool is_usual = std::abs(scale) >= 0x1p-100F && std::abs(scale) < 0x1p121F;
    return is_usual ? std::bit_cast<float>(std::bit_cast<std::uint32_t>(scale) & ~0xffU) : 0;
  }

  std::span<const float> signs() const { return signs_; }
  // The same in the order of int1_avx2.hpp.
  std::span<const std::int8_t> flips() const { return flips_; }

 private:
  alignas(32) std::array<float, block> signs_{};
  std::array<std::int8_t, block> flips_{};
  // Those of this machine's instruction set. A call is too short to look them up each time.
  bool (*to_int1_)(std::span<const float>, const float*, std::byte*, const float*);
  void (*from_int1_)(const std::byte*, float, const Rotation&, const float*, std::span<float>);
};

}  // namespace moshpit
