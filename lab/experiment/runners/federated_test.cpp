#include "lab/experiment/runners/federated.hpp"

#include <gtest/gtest.h>
#include <map>

namespace moshpit {
namespace {

// Otherwise each method would show its luckiest run.
TEST(FederatedExperiment, TheSeedThatChoosesMeasuresNothing) {
  std::map<std::uint64_t, int> runs;  // by seed
  const auto run = [&runs](double rate, std::uint64_t seed) {
    ++runs[seed];
    FederatedOutcome outcome;
    outcome.accuracy = rate == 0.1 ? 0.9 : 0.8;
    return outcome;
  };
  const FederatedRuns chosen = choose_and_measure(run, 1, 3);
  EXPECT_EQ(chosen.rate, 0.1);
  EXPECT_EQ(chosen.runs.size(), 3u);
  EXPECT_EQ(runs, (std::map<std::uint64_t, int>{{1, 1}, {2, 1}, {3, 1}, {4, 5}}));
}

}  // namespace
}  // namespace moshpit
