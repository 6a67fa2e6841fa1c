// The option that chooses how a run trains, the same for whatever trains.
#pragma once

#include <CLI/App.hpp>
#include <string>
#include <vector>

#include "base/mode_name.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

inline TrainingMode mode_named(const std::string& name) {
  if (name == "auto") return TrainingMode::automatic;
  if (name == "collective") return TrainingMode::collective;
  return name == "outer" ? TrainingMode::outer : TrainingMode::moshpit_sgd;
}

// The lab's commands set a period, so they have no auto mode.
inline void declare_mode(CLI::App& command, TrainingMode& mode, bool has_auto = false) {
  std::vector<std::string> names{"moshpit-sgd", "collective", "outer"};
  std::string help =
      "Training mode: moshpit-sgd averages parameters (local SGD), collective averages the "
      "gradients of one large batch, outer uses an outer optimizer (DiLoCo)";
  if (has_auto) {
    names.emplace_back("auto");
    help += ", auto averages in the background as often as links and CPUs allow";
  }
  command
      .add_option_function<std::string>(
          "--mode", [&mode](const std::string& name) { mode = mode_named(name); }, help)
      ->default_str("moshpit-sgd")
      ->check(CLI::IsMember(names));
}

}  // namespace moshpit
