// Runs the product's peers and training rules through a TrialPlan in the simulated world, under the
// training checker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sim/swarm/findings.hpp"
#include "sim/training/trial_plan.hpp"

namespace moshpit::sim {

struct TrainingTrialOutcome {
  std::vector<Finding> findings;
  std::size_t steps_compared = 0;
  std::size_t steps_summed = 0;
  std::uint64_t trace = 0;  // of all messages
};

// `log`, if set, gets one line for each step of each peer.
TrainingTrialOutcome run_training_trial(const TrialPlan& plan, std::uint64_t seed,
                                        const std::function<void(const std::string&)>& log = {});

}  // namespace moshpit::sim
