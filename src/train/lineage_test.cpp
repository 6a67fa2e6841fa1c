// The state with more work behind it wins, and replicas that differ resynchronise.
#include <gtest/gtest.h>
#include <string>

#include "test/support/counting_peer.hpp"

namespace moshpit {
namespace {

void step_alone(CountingPeer& peer, int steps, std::uint64_t newest = 0) {
  for (int i = 0; i < steps; ++i) peer.training.settle(alone(peer.work_and_begin(newest)));
}

TEST(Lineage, APeerThatReturnsDoesNotRollTheRunBack) {
  for (const auto mode : all_modes) {
    for (const int missed : {3, 20, 500}) {
      CountingPeer runner(mode);
      CountingPeer sleeper(mode);
      step_all({&runner, &sleeper}, 2);
      step_alone(runner, missed + 5);
      step_alone(sleeper, 5, runner.training.steps_begun() + 1);
      for (int step = 0; step < 20; ++step) {
        const float before = runner.count();
        step_all({&runner, &sleeper}, 1);
        EXPECT_GE(runner.count(), before) << static_cast<int>(mode) << ", " << missed;
      }
      EXPECT_EQ(sleeper.count(), runner.count());
    }
  }
}

TEST(Lineage, ReplicasAgreeAfterTheSecondCommonStep) {
  for (const auto mode : {TrainingMode::collective, TrainingMode::outer}) {
    for (const int steps_of_the_other : {0, 1}) {
      CountingPeer one(mode);
      CountingPeer other(mode);
      other.gradient = 3;
      step_all({&one, &other}, 2);
      step_alone(one, 1);
      step_alone(other, steps_of_the_other);
      step_all({&one, &other}, 1);
      EXPECT_NE(one.count(), other.count());
      step_all({&one, &other}, 1);
      EXPECT_EQ(one.training.state(), other.training.state());
      EXPECT_EQ(one.training.work(), other.training.work());
      EXPECT_TRUE(one.work_and_begin().submission->state.empty()) << "they agree again";
    }
  }
}

TEST(Lineage, ReplicasThatAgreeSendNoStateBesideTheirChanges) {
  CountingPeer one(TrainingMode::collective);
  CountingPeer other(TrainingMode::collective);
  other.gradient = 3;
  for (int step = 0; step < 5; ++step) {
    const std::vector requests{one.work_and_begin(), other.work_and_begin()};
    EXPECT_TRUE(requests[0].submission->state.empty());
    const auto outcomes = average(requests);
    one.training.settle(outcomes[0]);
    other.training.settle(outcomes[1]);
  }
}

TEST(Lineage, AMemberWithoutANoteCausesNoRoundForTheState) {
  CountingPeer peer(TrainingMode::outer);
  const StepRequest request = peer.work_and_begin();
  Admission admission(request, 20);
  Group group;
  group.members.resize(2);
  group.notes = {admission.note(), {}};
  WeightedVector vector(request.values, request.weight);
  admission.group_formed(&group, Grid::create(2, 1).value(), vector);
  EXPECT_FALSE(admission.review().needs_state);
}

TEST(Lineage, WhoIsLateForStalerPeersKeepsItsState) {
  CountingPeer runner(TrainingMode::moshpit_sgd);
  CountingPeer sleeper(TrainingMode::moshpit_sgd);
  step_alone(runner, 10);
  const StepRequest late = runner.work_and_begin();
  const float before = runner.count();
  runner.training.settle(left_out_beside(late, sleeper.work_and_begin(late.step)));
  EXPECT_EQ(runner.count(), before);
  EXPECT_EQ(runner.training.work(), 10 * CountingPeer::samples_of_a_period);
}

TEST(Lineage, ADownloadedStateHasTheWorkOfItsDonor) {
  for (const auto mode : all_modes) {
    CountingPeer donor(mode);
    CountingPeer joiner(mode);
    CountingPeer sleeper(mode);
    step_all({&donor, &sleeper}, 2);
    step_alone(donor, 10);
    joiner.training.take_up({12, donor.training.state(), donor.training.work()});
    step_all({&joiner, &sleeper}, 2);
    EXPECT_GT(sleeper.count(), donor.count());
  }
}

TEST(Lineage, ANewcomerGetsTheStateWithinTwoSteps) {
  for (const auto mode : all_modes) {
    CountingPeer member(mode);
    CountingPeer newcomer(mode, Training::Standing::newcomer);
    step_alone(member, 3);
    step_all({&member, &newcomer}, 2);
    EXPECT_EQ(newcomer.training.standing(), Training::Standing::level);
    EXPECT_EQ(newcomer.count(), member.count());
  }
}

TEST(Lineage, DifferentOptimizerSettingsAreReportedWithBothValues) {
  CountingPeer one(TrainingMode::collective);
  CountingPeer other(TrainingMode::collective);
  step_all({&one, &other}, 3);
  EXPECT_TRUE(one.training.take_warnings().empty());
  other.learning_rate = 2;
  step_all({&one, &other}, 2);
  const auto warnings = one.training.take_warnings();
  ASSERT_EQ(warnings.size(), 1U);
  EXPECT_NE(warnings[0].find("'lr=2' there, 'lr=1' here"), std::string::npos) << warnings[0];
}

TEST(Lineage, WhoMissedTheClosingHasNoFinalState) {
  for (const auto mode : all_modes) {
    RunPlan plan = CountingPeer::plan(mode);
    plan.steps = 10;
    // The steps that it made, and the newest one of the others, who are gone.
    for (const auto& [made, newest] : {std::pair(9, 10U), std::pair(9, 12U), std::pair(2, 10U)}) {
      CountingPeer peer(plan);
      step_alone(peer, made);
      while (auto request = peer.training.begin_closing({newest})) {
        peer.training.settle(alone(*request));
      }
      EXPECT_EQ(peer.training.has_final_state(), made == 9 && newest == plan.steps);
    }
  }
}

TEST(Progress, RisesEvenlyFromZeroToOne) {
  for (const auto mode : all_modes) {
    RunPlan plan = CountingPeer::plan(mode);
    plan.period = mode == TrainingMode::collective ? 1 : 50;
    plan.state_every = 3;
    plan.steps = steps_for(plan, 200);
    CountingPeer peer(plan);
    int batches = 0;
    for (; !peer.training.is_over({}); ++batches) {
      ASSERT_NEAR(peer.training.progress({}), batches / 200.0, 1e-9) << static_cast<int>(mode);
      peer.add_batch();
      for (bool reached = true; peer.training.is_due({0, reached}); reached = false) {
        peer.training.settle(alone(peer.training.begin({})));
      }
    }
    EXPECT_EQ(batches, 200);
    EXPECT_EQ(peer.training.progress({}), 1);
  }
}

}  // namespace
}  // namespace moshpit
