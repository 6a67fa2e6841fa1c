#include "reduce/debt.hpp"

#include <utility>

#include "base/shared_draft.hpp"
#include "codec/codec.hpp"
#include "reduce/partition.hpp"

namespace moshpit {

void Debt::pay_with(WeightedVector& vector) {
  if (owed_.size() != vector.values.size()) return;
  vector.residuals = std::move(owed_);
  vector.residual_weights = std::move(weights_);
}

void Debt::set_aside(WeightedVector& vector) {
  if (vector.residuals.empty()) return;
  if (owed_.size() == vector.residuals.size()) {
    const ChunkLayout layout(owed_.size());
    const SharedDraft sum(std::move(owed_));
    for (std::size_t chunk = 0; chunk < layout.count(); ++chunk) {
      const std::span<float> part = sum.part(layout.begin(chunk), layout.size(chunk));
      multiply(part, static_cast<float>(debt_factor(weights_[chunk], vector.weights[chunk])));
      const Values more = vector.residuals.part(layout.begin(chunk), part.size());
      if (!add_values(part, more, part)) multiply(part, 1);  // which zeroes what is not finite
    }
    vector.residuals = sum.values();
  }
  take_back(vector);
}

// After a step without a round it weighs what it did.
void Debt::take_back(WeightedVector& vector) {
  if (vector.residuals.empty()) return;
  owed_ = std::move(vector.residuals);
  weights_ = vector.residual_weights.empty() ? vector.weights : std::move(vector.residual_weights);
}

}  // namespace moshpit
