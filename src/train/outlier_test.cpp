// Updates with huge norms are left out, and healthy ones are not.
#include <cmath>
#include <gtest/gtest.h>
#include <string>

#include "test/support/counting_peer.hpp"

namespace moshpit {
namespace {

TEST(Outlier, AHugeGradientCostsOnlyItsPeersPeriod) {
  for (const auto mode : all_modes) {
    for (const int steps_before : {0, 5}) {
      CountingPeer healthy(mode);
      CountingPeer struck(mode);
      CountingPeer control(mode);
      step_all({&healthy, &struck}, steps_before);
      struck.gradient = 1e30F;
      step_all({&healthy, &struck}, 1);
      struck.gradient = 1;
      step_all({&healthy, &struck}, 1);
      step_all({&control}, steps_before + 2);
      EXPECT_EQ(healthy.training.state(), control.training.state());
      EXPECT_EQ(struck.training.state(), control.training.state());
      EXPECT_EQ(struck.training.dropped(), 1U);
      const auto warnings = healthy.training.take_warnings();
      ASSERT_EQ(warnings.size(), 1U);
      EXPECT_TRUE(warnings[0].starts_with("Peer 02000000 was left out")) << warnings[0];
    }
  }
}

TEST(Outlier, AWrongLearningRateReachesNobodyElse) {
  for (const auto mode : all_modes) {
    CountingPeer healthy(mode);
    CountingPeer broken(mode);
    CountingPeer control(mode);
    broken.learning_rate = 1000;
    step_all({&healthy, &broken}, 40);
    step_all({&control}, 40);
    EXPECT_EQ(healthy.count(), control.count()) << static_cast<int>(mode);
  }
}

TEST(Outlier, HugeOptimizerStateIsLeftOutToo) {
  CountingPeer healthy(TrainingMode::moshpit_sgd);
  CountingPeer struck(TrainingMode::moshpit_sgd);
  step_all({&healthy, &struck}, 2);
  struck.second_moment = 1e27F;
  step_all({&healthy, &struck}, 1);
  EXPECT_EQ(healthy.second_moment, 1);
  EXPECT_EQ(struck.second_moment, 1);
}

TEST(Outlier, OneThatStrikesEverybodyAtOnceIsLeftOut) {
  for (const auto mode : all_modes) {
    CountingPeer one(mode);
    CountingPeer other(mode);
    step_all({&one, &other}, 3);
    const float before = one.count();
    one.gradient = other.gradient = 1e30F;
    step_all({&one, &other}, 1);
    EXPECT_EQ(one.count(), before);
  }
}

TEST(Outlier, ALonePeerAcceptsALastingChangeAfterSomeSteps) {
  for (const auto mode : all_modes) {
    CountingPeer peer(mode);
    step_all({&peer}, 3);
    peer.gradient = 1000;
    step_all({&peer}, 5);
    EXPECT_EQ(peer.training.dropped(), 1U);
    EXPECT_GT(peer.count(), 4000);
  }
}

TEST(Outlier, APeerThatIsAheadDoesNotResynchroniseToAStaleOne) {
  for (const auto mode : all_modes) {
    CountingPeer runner(mode);
    CountingPeer sleeper(mode);
    step_all({&runner, &sleeper}, 2);
    step_all({&runner}, 10);
    const float before = runner.count();
    runner.gradient = 1e30F;
    step_all({&runner, &sleeper}, 1);
    EXPECT_GE(runner.count(), before);
    EXPECT_LT(runner.count(), 2 * before);
  }
}

TEST(Outlier, WarmUpUnequalDataAndUnequalSpeedsAreHealthy) {
  for (const auto mode : all_modes) {
    CountingPeer fast(mode);
    CountingPeer slow(mode);
    CountingPeer unlike(mode);
    fast.batches = 500;
    unlike.gradient = -8;
    for (int step = 0; step < 50; ++step) {
      fast.learning_rate = slow.learning_rate = unlike.learning_rate =
          1e-3F * static_cast<float>(step);
      step_all({&fast, &slow, &unlike}, 1);
    }
    EXPECT_EQ(slow.training.take_warnings(), std::vector<std::string>());
  }
}

TEST(Outlier, ABadUpdateThatWasTakenAloneReachesNobody) {
  CountingPeer healthy(TrainingMode::moshpit_sgd);
  CountingPeer struck(TrainingMode::moshpit_sgd);
  step_all({&healthy}, 1);
  struck.gradient = 1e30F;
  step_all({&struck}, 1);
  struck.gradient = 0;
  step_all({&healthy, &struck}, 1);
  EXPECT_EQ(healthy.count(), 8);
  EXPECT_EQ(struck.count(), 8);
}

TEST(Outlier, AJoinerWithTinyUpdatesDoesNotOverruleTheRun) {
  for (const auto mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    CountingPeer founder(mode);
    CountingPeer joiner(mode);
    step_all({&founder}, 20);
    joiner.training.take_up({20, founder.training.state(), founder.training.work()});
    joiner.learning_rate = 1e-4F;
    step_all({&joiner}, 1);
    step_all({&founder, &joiner}, 600);
    EXPECT_EQ(founder.training.dropped(), 0U);
  }
}

TEST(Outlier, AFactorOfZeroTurnsTheCheckOff) {
  CountingPeer one(TrainingMode::moshpit_sgd);
  CountingPeer other(TrainingMode::moshpit_sgd);
  other.gradient = 1e6F;
  one.training.settle(average({one.work_and_begin(), other.work_and_begin()}, 0).front());
  EXPECT_GT(one.count(), 1e6F);
}

}  // namespace
}  // namespace moshpit
