// The option that chooses how a run trains, the same for whatever trains.
#pragma once

#include <CLI/App.hpp>
#include <string>

#include "base/mode_name.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

inline TrainingMode mode_named(const std::string& name) {
  if (name == "collective") return TrainingMode::collective;
  return name == "outer" ? TrainingMode::outer : TrainingMode::moshpit_sgd;
}

inline void declare_mode(CLI::App& command, TrainingMode& mode) {
  command
      .add_option_function<std::string>(
          "--mode", [&mode](const std::string& name) { mode = mode_named(name); },
          "Training mode: moshpit-sgd averages parameters (local SGD), collective averages the "
          "gradients of one large batch, outer uses an outer optimizer (DiLoCo)")
      ->default_str("moshpit-sgd")
      ->check(CLI::IsMember({"moshpit-sgd", "collective", "outer"}));
}

}  // namespace moshpit
