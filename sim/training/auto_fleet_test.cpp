// Auto mode in simulated time.
#include "sim/training/auto_fleet.hpp"

#include <gtest/gtest.h>
#include <map>

#include "base/norms.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

Cadence cadence_of(AutoFleet& fleet, std::size_t peer = 0) {
  return fleet.peer(peer).auto_training().cadence().value();
}

TEST(AutoFleet, NobodyWaitsAndTheFastestPeerCountsTheSteps) {
  AutoFleet fleet({.speeds = {1, 0.5, 0.25, 0.05}, .network = slow_links()});
  fleet.run_for(50 * FleetOptions::local_step);
  EXPECT_GE(fleet.peer(0).auto_training().local_steps(), 49U);
  EXPECT_GE(fleet.peer(3).shared().position(), 47U);
  EXPECT_LT(cadence_of(fleet).period_in_steps(), 6);
  ASSERT_TRUE(fleet.finish());
  EXPECT_EQ(fleet.peer(0).auto_training().local_steps(), 100U);
  for (const std::size_t peer : {1, 2, 3}) {
    EXPECT_TRUE(fleet.model(peer).parameters() == fleet.model(0).parameters()) << peer;
  }
}

TEST(AutoFleet, StepsThatRunSideBySideCountOnce) {
  AutoFleet fleet({.speeds = {1, 0.9, 0.8, 0.7}, .network = {.latency_max = 1ms}});
  fleet.run_for(10s);
  EXPECT_LE(fleet.peer(0).shared().position(), fleet.peer(0).auto_training().local_steps() + 1);
}

TEST(AutoFleet, AllPeersFollowLinksThatChange) {
  AutoFleet fleet({.steps = 200, .network = {.latency_max = 1ms, .bulk_weight = 100}});
  fleet.run_for(5s);
  EXPECT_EQ(cadence_of(fleet).codec, Codec::int4);
  EXPECT_EQ(cadence_of(fleet).limit, CadenceLimit::local_steps);
  for (std::size_t one = 0; one < 4; ++one) {
    for (std::size_t other = 0; other < one; ++other) {
      fleet.world().clog(fleet.world().host(one), fleet.world().host(other), 80);
    }
  }
  fleet.run_for(15s);
  EXPECT_EQ(cadence_of(fleet).codec, Codec::int1);
  EXPECT_GT(cadence_of(fleet).period_in_steps(), 2);
  fleet.world().heal();
  ASSERT_TRUE(fleet.finish());
  EXPECT_EQ(cadence_of(fleet).codec, Codec::int4);
  for (const std::size_t peer : {1, 2, 3}) EXPECT_EQ(cadence_of(fleet, peer), cadence_of(fleet));
}

// One after the other, steps would take a round trip and a half each.
TEST(AutoFleet, RoundsOverlapOnALongWay) {
  AutoFleet fleet({.network = {.latency_min = 100ms, .latency_max = 100ms}});
  fleet.run_for(3s);
  const std::uint64_t before = fleet.peer(0).shared().steps_begun();
  fleet.run_for(30 * 300ms);
  EXPECT_GE(fleet.peer(0).shared().steps_begun() - before, 55U);
  ASSERT_TRUE(fleet.finish());
  EXPECT_TRUE(fleet.model(3).parameters() == fleet.model(0).parameters());
}

TEST(AutoFleet, MorePeersThanAGroupOfThePlanHoldEqualAnchors) {
  std::optional<AutoFleet> fleet;
  std::vector<std::vector<float>> states(11);
  FleetOptions options{.speeds = {1, 1, 1, 1, 1, 1, 1, 1, 0.5, 0.5, 0.25},
                       .steps = 1000,
                       .network = slow_links(),
                       .largest_group = 8};
  options.on_step = [&](std::size_t peer, const StepReport& report) {
    if (report.step != 16) return;
    EXPECT_EQ(report.rounds.at(0).view.count(), 11U);
    states[peer] = fleet.value().peer(peer).state();
  };
  fleet.emplace(options).run_for(8s);
  EXPECT_GT(norm_of(states[0]), 0);
  EXPECT_EQ(std::ranges::count(states, states[0]), 11);
}

}  // namespace
}  // namespace moshpit::sim
