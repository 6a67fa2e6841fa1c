// WeightedVector: the vector of a step on its way through the rounds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/packed.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

// How many times what was rounded off of values that weighed `owed` is contributed with values of
// this weight: as much is paid either way. 0 if it is forgiven.
double debt_factor(double owed, double weight);

// A member contributes values + residuals, each chunk with its weight. Where a codec rounds, the
// residuals are what has been rounded off and is still owed (error feedback): the sum of
// weight * (value + residual) over all members is kept by every round, whatever the codec (R8).
//
// Those of the step before weigh what they were rounded off of, and are multiplied where a round
// reads them: the vector may have billions of elements, and the others wait for the step to begin.
struct WeightedVector {
  Values values;
  std::vector<double> weights;           // one a chunk (partition.hpp, ChunkLayout)
  Values residuals;                      // as many as values, or none: all are zero
  std::vector<double> residual_weights;  // one a chunk, or none: they weigh what the values do
  // The ascending offsets at which tensors begin, and with them the blocks of a codec. All members
  // have the same ones. None: the vector is one tensor.
  std::vector<std::size_t> tensor_starts;

  // Instead of values and residuals. A round replaces each chunk that it averages by the mean.
  Packed packed;
  std::uint32_t rotation_seed = 0;  // of those means; all members have the same one

  WeightedVector() = default;
  std::size_t size() const { return packed.empty() ? values.size() : packed.elements; }
  // How many times its residuals a chunk contributes.
  double residual_factor(std::size_t chunk) const;
  // Of this element, before any codec. Requires: residuals that weigh what the values do.
  double contribution(std::size_t element) const {
    return values[element] + (residuals.empty() ? 0.0 : double{residuals[element]});
  }

  // Every chunk starts with the caller's weight.
  WeightedVector(Values initial, double weight);
  static WeightedVector of_packed(Packed initial, double weight);
};

}  // namespace moshpit
