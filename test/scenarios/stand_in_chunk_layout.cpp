// Cuts a StandInModel into as many chunks as the real model has.
//
// This file defines everything that src/base/chunk_layout.cpp does, so the linker leaves that one
// in its library. cmake/unity_groups.txt makes it an object file of its own.
#include <algorithm>

#include "base/chunk_layout.hpp"
#include "sim/training/stand_in_charge.hpp"

namespace moshpit {

// The product's rule, with its limits scaled down. stand_in_test.cpp fails if they change.
ChunkLayout::ChunkLayout(std::size_t elements)
    : elements_(elements),
      chunk_elements_(std::clamp((elements + 63) / 64, 256 / sim::stand_in_scale,
                                 32256 / sim::stand_in_scale)) {}

std::size_t ChunkLayout::end(std::size_t chunk) const {
  return std::min(elements_, (chunk + 1) * chunk_elements_);
}

}  // namespace moshpit
