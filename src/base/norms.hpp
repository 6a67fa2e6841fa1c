// Euclidean norms and sketches of long vectors. They are summed in double precision and in a fixed
// order, so they are finite if the values are, and equal on all machines. Pure.
#pragma once

#include <span>

#include "base/provenance.hpp"

namespace moshpit {

double norm_of(std::span<const float> values);
// Requires: equal lengths.
double distance_between(std::span<const float> one, std::span<const float> other);

Sketch sketch_of(std::span<const float> values);
double distance_between(const Sketch& one, const Sketch& other);

// The largest norm that a healthy vector of this scale has, if `reference` is healthy.
double allowed_by(const Magnitude& reference, double scale);

}  // namespace moshpit
