// ChangeSketcher: makes the count sketch of a change. Each row of 32 values gets a pseudo-random
// sign, and each block of a packed chunk turns its rows by a pseudo-random number of lanes, or one
// column of a matrix would fill a single lane. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/stride.hpp"

namespace moshpit {

class ChangeSketcher {
 public:
  static constexpr std::size_t lanes = ChangeSketch().size();
  using SumsByTurn = std::array<ChangeSketch, lanes>;

  // For the block that begins there in its fragment: the signs of its four rows in the lowest bits,
  // and its turn above them.
  static std::uint32_t draw_at(std::size_t first);
  static ChangeSketch sketch_of(const SumsByTurn& sums);

  // Requires: the values are a Stretch that begins at `first` in its fragment.
  void add(std::size_t first, std::span<const float> values);
  ChangeSketch sketch() const { return sketch_of(sums_); }

 private:
  alignas(32) SumsByTurn sums_{};
};

}  // namespace moshpit
