// Between the spans of a TrainedModel and the model's own memory, where that is elsewhere.
#pragma once

#include "codec/finite.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

// All but the gradients, which a caller may be adding up meanwhile.
inline void fetch_state(const TrainedModel& model) {
  for (const auto part :
       {model.parameters, model.statistics, model.optimizer_state, model.own_memory}) {
    model.fetch(part);
  }
}

inline void store_state(const TrainedModel& model) {
  for (const auto part :
       {model.parameters, model.statistics, model.optimizer_state, model.own_memory}) {
    model.store(part);
  }
}

inline bool has_finite_gradients(const TrainedModel& model) {
  if (model.gradients_are_finite) return model.gradients_are_finite();
  model.fetch(model.gradients);
  return all_finite(model.gradients);
}

}  // namespace moshpit
