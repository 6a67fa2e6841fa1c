// Auto mode in simulated time.
#include "sim/training/auto_fleet.hpp"

#include <gtest/gtest.h>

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
  EXPECT_GE(fleet.peer(3).training().position(), 47U);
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
  EXPECT_LE(fleet.peer(0).training().position(), fleet.peer(0).auto_training().local_steps() + 1);
}

TEST(AutoFleet, AllPeersFollowALinkThatChanges) {
  AutoFleet fleet({.steps = 200, .network = {.latency_max = 1ms, .bulk_weight = 100}});
  fleet.run_for(5s);
  EXPECT_EQ(cadence_of(fleet).codec, Codec::int4);
  EXPECT_EQ(cadence_of(fleet).limit, CadenceLimit::local_steps);
  fleet.world().clog(fleet.world().host(2), 40);
  fleet.run_for(15s);
  EXPECT_EQ(cadence_of(fleet).codec, Codec::int1);
  EXPECT_GT(cadence_of(fleet).period_in_steps(), 2);
  fleet.world().heal();
  ASSERT_TRUE(fleet.finish());
  EXPECT_EQ(cadence_of(fleet).codec, Codec::int4);
  for (const std::size_t peer : {1, 2, 3}) EXPECT_EQ(cadence_of(fleet, peer), cadence_of(fleet));
}

}  // namespace
}  // namespace moshpit::sim
