// What the frames of a StandInModel's run cost on the wire: as much as those of the real model.
// Any thread.
#pragma once

#include <cstddef>

#include "base/bytes.hpp"

namespace moshpit::sim {

// Each value stands for so many, which makes 256 of the largest chunk's 32,256.
inline constexpr std::size_t stand_in_scale = 126;

// For NetworkModel::charge. Values cost stand_in_scale times their size, and the rest its own.
std::size_t stand_in_charge(ByteView frame);

// For NetworkModel::bulk_weight, by which peers convert the bytes that they count. It is exact for
// a full chunk in int1 on its way to the owner and back, and too low for wider codecs.
double stand_in_bulk_weight();

}  // namespace moshpit::sim
