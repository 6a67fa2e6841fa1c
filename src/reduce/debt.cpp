#include "reduce/debt.hpp"

#include <utility>

namespace moshpit {

void Debt::pay_with(WeightedVector& vector) {
  if (owed_.size() != vector.values.size()) return;
  vector.residuals = std::move(owed_);
  vector.residual_weights = std::move(weights_);
}

// After a step without a round it weighs what it did.
void Debt::take_back(WeightedVector& vector) {
  if (vector.residuals.empty()) return;
  owed_ = std::move(vector.residuals);
  weights_ = vector.residual_weights.empty() ? vector.weights : std::move(vector.residual_weights);
}

}  // namespace moshpit
