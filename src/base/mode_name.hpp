// A training mode as users write it.
#pragma once

#include "moshpit/run_plan.hpp"

namespace moshpit {

inline const char* name_of(TrainingMode mode) {
  if (mode == TrainingMode::automatic) return "auto";
  if (mode == TrainingMode::moshpit_sgd) return "moshpit-sgd";
  return mode == TrainingMode::collective ? "collective" : "outer";
}

}  // namespace moshpit
