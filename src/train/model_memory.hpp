// Between the spans of a TrainedModel and the model's own memory, where that is elsewhere.
#pragma once

#include <algorithm>

#include "codec/finite.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

inline void prefetch_state(const TrainedModel& model, bool with_optimizer_state = true) {
  if (!model.device) return;
  model.device->prefetch(model.parameters);
  model.device->prefetch(model.statistics);
  if (with_optimizer_state) model.device->prefetch(model.optimizer_state);
}

// All but the gradients, which a caller may be adding up meanwhile.
inline void fetch_state(const TrainedModel& model, bool with_optimizer_state = true) {
  prefetch_state(model, with_optimizer_state);
  model.fetch(model.parameters);
  model.fetch(model.statistics);
  if (with_optimizer_state) model.fetch(model.optimizer_state);
  model.fetch(model.own_memory);
}

inline void zero_part(const TrainedModel& model, std::span<float> part) {
  model.fetch(part);
  std::ranges::fill(part, 0.0F);
  model.store(part);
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
