#include "reduce/weighted_vector.hpp"

#include <utility>

#include "reduce/partition.hpp"

namespace moshpit {
namespace {

// A step may weigh so many times less than the one before, or a mean less than who was left out of
// it, and still pay for it: peers differ in speed by that much. Beside more the values themselves
// would be lost: it is forgiven, because what waited for a heavier step would pile up.
constexpr double most_times_lighter = 16;

}  // namespace

double debt_factor(double owed, double weight) {
  // Others refuse what weighs less than nothing; here it is to do no harm.
  const bool pays = weight > 0 && owed >= 0 && owed <= most_times_lighter * weight;
  return pays ? owed / weight : 0;
}

WeightedVector::WeightedVector(Values initial, double weight)
    : values(std::move(initial)), weights(ChunkLayout(values.size()).count(), weight) {}

WeightedVector WeightedVector::of_packed(Packed initial, double weight) {
  WeightedVector vector;
  vector.weights.assign(initial.chunks.size(), weight);
  vector.packed = std::move(initial);
  return vector;
}

double WeightedVector::residual_factor(std::size_t chunk) const {
  if (residuals.empty()) return 0;
  if (residual_weights.empty()) return 1;
  return debt_factor(residual_weights[chunk], weights[chunk]);
}

}  // namespace moshpit
