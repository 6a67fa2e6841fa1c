// moshpit experiment federated: peers that keep their own, one-sided data and come and go, most of
// them behind home routers, beside FedAvg with a server.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "lab/experiment/training/federated.hpp"

namespace moshpit {

struct FederatedExperiment {
  FederatedPlan plan;
  std::string data;  // folder of images; empty: digits drawn from a seed
  std::uint32_t seeds = 3;
  bool quick = false;
  std::string results = "experiment-federated";
  std::string plot;  // SVG file; empty: nothing is drawn
  bool json = false;
};

struct FederatedRuns {
  double rate = 0;
  std::vector<FederatedOutcome> runs;  // with that rate, by seed
};
using RunFederated = std::function<FederatedOutcome(double rate, std::uint64_t seed)>;

// The seed after those that measure chooses the rate: what it was lucky with has to hold with
// others.
FederatedRuns choose_and_measure(const RunFederated& run, std::uint64_t first_seed,
                                 std::uint32_t seeds);

// Returns the program's exit code.
int run_federated_experiment(FederatedExperiment options, const Output& output,
                             const Interrupt& interrupt);

}  // namespace moshpit
