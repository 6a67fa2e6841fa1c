// The arithmetic of a Pass on up to Stretch::longest values. Pure, and the same bits with any
// instruction set.
#pragma once

#include <span>

#include "auto/pass.hpp"

namespace moshpit {

struct UnpackedMeans {
  StretchValues means;
  StretchValues pulled;  // and afterwards the rest
};

// For the weights that begin at `first` in the fragment.
void apply_means(const Pass& pass, std::size_t first, std::span<float> weights,
                 UnpackedMeans& room);

// change = weights - anchor. Returns the sum of its squares.
double read_change(std::span<const float> weights, const float* anchor, StretchValues& change);

}  // namespace moshpit
