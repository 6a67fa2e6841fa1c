// Rotation: random signs, then a Hadamard transform of each block. It spreads a large value over
// its block, so the rounding error no longer depends on how unequal the values are. Pure, and the
// same bits with any instruction set.
#pragma once

#include <array>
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

 private:
  alignas(32) std::array<float, block> signs_{};
};

}  // namespace moshpit
