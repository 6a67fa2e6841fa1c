// The masks at the end of a packed chunk (packing.hpp), which keep its zeros exact. Pure, and
// private to codec/.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/bytes.hpp"
#include "codec/stretches.hpp"

namespace moshpit {

inline constexpr std::size_t mask_bytes = Rotation::block / 8;
inline constexpr std::size_t mask_size = sizeof(std::uint16_t) + mask_bytes;

// A block of nothing but zeros needs no mask, because its rotation is zero too.
void append_masks(const Stretch& stretch, std::span<const float> values, Bytes& out);
// Removes those of this stretch from the front, and returns them.
ByteView take_masks(const Stretch& stretch, ByteView& masks);
// Requires: only masks of this stretch, and room for whole blocks.
void apply_masks(const Stretch& stretch, ByteView masks, float* values);

}  // namespace moshpit
