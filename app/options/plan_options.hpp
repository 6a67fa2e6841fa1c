// PlanOptions: the options that become a part of a run's plan, which holds for all its peers.
// Whoever starts the run chooses them; who joins may name them, and is refused if they differ.
#pragma once

#include <CLI/App.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/run_plan.hpp"

namespace moshpit {

struct PlanOptions {
  std::uint32_t rounds = 0;
  TrainingMode mode = TrainingMode::moshpit_sgd;
  std::uint32_t period = 16;
  double period_seconds = 0;
  std::optional<std::uint32_t> overlap;
  std::uint32_t fragments = 1;
  MergeRule merge = MergeRule::automatic;
  double slow_momentum = 0;
  double target_batch = 1024;
  std::uint32_t state_every = 16;
  double outer_rate = 0.7;
  double outer_momentum = RunPlan().outer_momentum;
  double outlier_factor = RunPlan().outlier_factor;
  std::uint64_t seed = 1;
  Codec codec = Codec::fp32;
  Codec state_codec = Codec::fp32;
};

// One of them.
struct PlanOption {
  std::string name;
  std::vector<TrainingMode> modes;  // in which it says something
  std::string (*text_in)(const RunPlan& plan);
  void (*copy)(const RunPlan& from, RunPlan& to) = nullptr;  // if --resume may change it

  bool counts_in(TrainingMode mode) const;
};
const std::vector<PlanOption>& plan_options();

// `options` outlive the parsing.
void declare_plan_options(CLI::App& command, PlanOptions& options);

// Where they name no overlap, the plan gets the usual one.
RunPlan with_options(RunPlan plan, const PlanOptions& options);

// The plan of a checkpoint, with the options that were given to the command.
RunPlan with_given_options(RunPlan plan, PlanOptions options, const CLI::App& command);

// What was given to the command and the run has otherwise: "mode is outer and not collective,
// period is 8 and not 4". Empty if there is no such thing.
std::string difference(const RunPlan& run, const PlanOptions& own, const CLI::App& command);

}  // namespace moshpit
