// What a script decides, in simulated runs of auto mode: the run's length, its end, and edits.
#include <gtest/gtest.h>
#include <memory>

#include "sim/training/auto_fleet.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;

class Script : public ::testing::Test {
 protected:
  static constexpr std::size_t edited = 2048;  // weights

  void start(FleetOptions options) {
    options.network = slow_links();
    peers = options.speeds.size();
    fleet = std::make_unique<AutoFleet>(options);
  }
  AutoTraining& training(std::size_t peer) { return fleet->peer(peer).auto_training(); }

  void expect_one_model_within(Duration time) {
    const Time began = fleet->world().now();
    ASSERT_TRUE(fleet->finish());
    EXPECT_LT(fleet->world().now() - began, time);
    for (std::size_t peer = 0; peer < peers; ++peer) {
      EXPECT_TRUE(fleet->peer(peer).shared().has_final_state()) << peer;
      EXPECT_TRUE(fleet->model(peer).parameters() == fleet->model(0).parameters()) << peer;
    }
  }

  void edit(std::size_t peer) {
    for (float& weight : training(peer).model().parameters.first(edited)) weight = 100;
    training(peer).weights_edited();
  }
  double share_of_edit() const {
    double sum = 0;
    for (const float weight : std::span(fleet->model(0).parameters()).first(edited)) sum += weight;
    return sum / 100 / edited;
  }

  std::size_t peers = 0;
  std::unique_ptr<AutoFleet> fleet;
};

TEST_F(Script, FourMachinesShareTheSamples) {
  start({.samples = 3200});
  expect_one_model_within(224 * FleetOptions::local_step);
  EXPECT_NEAR(fleet->samples(), 3200, 100);
  EXPECT_NEAR(training(0).samples().throughput().overall, 4, 0.3);
}

TEST_F(Script, TheSamplesHoldWhileMachinesComeAndGo) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    start({.speeds = {1, 1, 0.5, 0.25}, .seed = seed, .samples = 3200});
    fleet->run_for(10s);
    fleet->replace(1);
    fleet->run_for(12s);
    fleet->world().host(2).freeze();
    fleet->run_for(5s);
    fleet->world().host(2).thaw();
    expect_one_model_within(60s);
    EXPECT_NEAR(fleet->samples(), 3200, 200) << seed;
  }
}

TEST_F(Script, ALoneMachineCountsItsSamplesExactly) {
  start({.speeds = {1}, .samples = 402});
  expect_one_model_within(30s);
  EXPECT_EQ(training(0).local_steps(), 101U);
}

TEST_F(Script, SmallBatchesDoNotEndTheRunOfAStrongMachine) {
  start({.speeds = {1, 8}, .batches = {256, 8}});
  expect_one_model_within(30s);
  EXPECT_GE(training(0).local_steps(), 90U);
  EXPECT_GE(fleet->samples(), 100 * 256);
}

TEST_F(Script, OnePeerEndsTheRunForAllAtAnyMoment) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    start({.speeds = {1, 1, 1, 0.3}, .steps = 1000, .seed = seed});
    fleet->run_for(5s + seed * 70ms);
    training(seed % 4).end_run();
    expect_one_model_within(8s);
    EXPECT_LT(training(0).position(), 50U) << seed;
  }
}

TEST_F(Script, TheRunEndsAlthoughThePeerThatEndedItDies) {
  start({.steps = 1000});
  fleet->run_for(5s);
  training(3).end_run();
  ASSERT_TRUE(fleet->world().run_until([this] { return training(0).timetable().is_at_the_end(); },
                                       fleet->world().now() + 5s));
  fleet->replace(3);
  fleet->run_for(20s);
  for (const std::size_t peer : {0, 1, 2}) {
    EXPECT_TRUE(fleet->peer(peer).is_finished()) << peer;
    EXPECT_TRUE(fleet->model(peer).parameters() == fleet->model(0).parameters()) << peer;
  }
}

TEST_F(Script, AFollowerEndsTheRunToo) {
  start({.steps = 2'000'000, .speed_of_last_link = 0.06});
  fleet->run_for(30s);
  ASSERT_TRUE(fleet->peer(3).shared().is_outside());
  training(3).end_run();
  expect_one_model_within(150s);
  EXPECT_LT(training(0).position(), 300U);
}

TEST_F(Script, AnEditThatTheMachinesMakeAtDifferentTimesHoldsWhole) {
  start({.speeds = {1, 1, 0.5}, .steps = 150});
  fleet->run_for(10s);
  for (const std::size_t peer : {0, 1, 2}) {
    edit(peer);
    fleet->run_for(3s);
  }
  expect_one_model_within(30s);
  EXPECT_NEAR(share_of_edit(), 1, 0.02);
  for (const std::size_t peer : {0, 1, 2}) EXPECT_EQ(training(peer).mishaps().dropped, 0U) << peer;
}

// The others' mean may be under way, or waiting for its pass, when the last machine edits.
TEST_F(Script, AnEditIsNotAddedToTheSameEditOfTheOthers) {
  for (Duration later = 100ms; later < 1s; later += 100ms) {
    start({.speeds = {1, 1, 1}, .steps = 100});
    fleet->run_for(5s);
    edit(0);
    edit(1);
    fleet->run_for(later);
    edit(2);
    expect_one_model_within(30s);
    EXPECT_NEAR(share_of_edit(), 1, 0.02) << seconds(later);
  }
}

TEST_F(Script, TheEditOfAMinorityIsAnOutlier) {
  start({.steps = 200});
  fleet->run_for(10s);
  edit(1);
  expect_one_model_within(40s);
  EXPECT_NEAR(share_of_edit(), 0, 0.02);
  EXPECT_EQ(training(1).mishaps().dropped, 1U);
}

}  // namespace
}  // namespace moshpit::sim
