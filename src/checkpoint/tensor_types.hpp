// Converts the float32 values of a checkpoint to a model's own dtypes. Any thread.
#pragma once

#include <span>

#include "base/bytes.hpp"
#include "moshpit/weights.hpp"

namespace moshpit {

// Whether converted() supports it: it is int64, or a real or complex float of 16 bits or more.
bool is_convertible_to(const TensorType& type);

// Rounds to the nearest value. For a complex dtype, the floats are real and imaginary parts in
// turn. Requires: is_convertible_to(type).
Bytes converted(std::span<const float> values, const TensorType& type);

}  // namespace moshpit
