// What a choice between codecs depends on. Pure.
#pragma once

#include <array>

#include "moshpit/codec.hpp"

namespace moshpit {

// In the order of their numbers.
inline constexpr std::array all_codecs{Codec::fp32, Codec::fp16, Codec::bf16, Codec::int8,
                                       Codec::int4, Codec::int2, Codec::int1};

// Too coarse for parameters and optimizer state.
constexpr bool is_for_changes_only(Codec codec) {
  return codec == Codec::int4 || codec == Codec::int2 || codec == Codec::int1;
}

// Whether the values of a block share a scale.
constexpr bool has_scales(Codec codec) {
  return codec == Codec::int8 || is_for_changes_only(codec);
}

// In whole blocks, including their scales.
constexpr double bits_per_value(Codec codec) {
  constexpr std::array<double, all_codecs.size()> bits{32, 16, 16, 8.0625, 4.25, 2.125, 1.125};
  return bits[static_cast<std::size_t>(codec)];
}

}  // namespace moshpit
