// Steps of Training that come to nothing, and optimizers that throw.
#include <algorithm>
#include <gtest/gtest.h>

#include "test/support/training_test_trainee.hpp"

namespace moshpit {
namespace {

TEST(Training, AnOptimizerThatThrowsLeavesNoStepUnderWay) {
  TestModel model;
  bool throws = true;
  TrainedModel trained = model.trained();
  trained.optimizer_step = [&] {
    if (std::exchange(throws, false)) throw 1;
  };
  Training training(plan_with(TrainingMode::collective), std::move(trained), 0, Standing::level,
                    start);
  training.add_batch(3);
  EXPECT_THROW(training.settle(average({training.begin(run_at(0))}).front()), int);
  EXPECT_FALSE(training.is_under_way());
  training.add_batch(3);
  EXPECT_TRUE(training.is_due(run_at(0)));
}

// The next gradients are taken where the parameters will be if they move as they did last.
TEST(Training, AnOptimizerThatThrowsLeavesNoMoveToPredictFrom) {
  TestModel model;
  int steps = 0;
  TrainedModel trained = model.trained();
  const auto parameters = trained.parameters;
  trained.optimizer_step = [&] {
    if (++steps == 2) throw 1;
    for (float& value : parameters) value += 1;
  };
  RunPlan plan = plan_with(TrainingMode::collective);
  plan.overlap = 2;
  Training training(plan, std::move(trained), 0, Standing::level, start);
  const auto step = [&] {
    training.add_batch(3);
    training.settle(average({training.begin(run_at(0))}).front());
  };
  step();
  EXPECT_THROW(step(), int);
  const std::vector<float> before(parameters.begin(), parameters.end());
  training.add_batch(3);
  training.begin(run_at(0));
  EXPECT_EQ(std::vector<float>(parameters.begin(), parameters.end()), before);
}

StepOutcome left_out(const StepRequest& request) { return left_out_beside(request, request); }

// Else one peer whose rounds have failed for an hour would outweigh all others.
TEST(Training, WorkOfManyStepsInVainWeighsNoMoreThanThatOfAFew) {
  for (const auto mode : {TrainingMode::moshpit_sgd, TrainingMode::collective}) {
    for (const auto in_vain : {failed, left_out}) {
      Trainee trainee(plan_with(mode));
      Random random(3);
      double heaviest = 0;
      for (int step = 0; step < 100; ++step) {
        trainee.work(draw_samples(4, random));
        const StepRequest request = trainee.training.begin(run_at(0));
        heaviest = std::max(heaviest, request.weight);
        trainee.training.settle(in_vain(request));
      }
      EXPECT_EQ(trainee.training.samples_since_step(), 400) << "no work is lost";
      EXPECT_GE(heaviest, 4 * 8);
      EXPECT_LT(heaviest, 4 * 12);
    }
  }
}

// Else the batch of all would be full before anybody has worked.
TEST(Training, WorkInVainCountsTowardsOneBatchOnly) {
  Trainee trainee(plan_with(TrainingMode::collective));
  Random random(3);
  for (int step = 0; step < 3; ++step) {
    trainee.work(draw_samples(4, random));
    EXPECT_EQ(trainee.training.fresh_samples(), 4);
    trainee.training.settle(failed(trainee.training.begin(run_at(0))));
    EXPECT_EQ(trainee.training.fresh_samples(), 0);
  }
  EXPECT_EQ(trainee.training.samples_since_step(), 12) << "no work is lost";
}

// The batch that all make together is not the fuller by it, nor the emptier.
TEST(Training, AStepOfTheStateTakesNoWorkOfACollectiveBatch) {
  RunPlan plan = plan_with(TrainingMode::collective);
  plan.state_every = 2;
  Trainee trainee(plan);
  Random random(3);
  trainee.work(draw_samples(4, random));
  trainee.training.settle(average({trainee.training.begin(run_at(0))}).front());
  trainee.work(draw_samples(4, random));
  const StepRequest request = trainee.training.begin(run_at(0));
  ASSERT_EQ(request.what, Averaged::state);
  EXPECT_EQ(trainee.training.fresh_samples(), 4);
}

// Its old gradients still wait for a step that takes them.
TEST(Training, AStepOfTheStateMakesOldWorkNoFresher) {
  RunPlan plan = plan_with(TrainingMode::collective);
  plan.state_every = 100;
  Trainee trainee(plan);
  Random random(3);
  for (int step = 1; step <= 100; ++step) {
    trainee.work(draw_samples(4, random));
    const StepRequest request = trainee.training.begin(run_at(0));
    const bool is_state = request.what == Averaged::state;
    trainee.training.settle(is_state ? average({request, request}).front() : failed(request));
  }
  ASSERT_EQ(trainee.training.standing(), Standing::level);
  trainee.work(draw_samples(4, random));
  EXPECT_LT(trainee.training.begin(run_at(0)).weight, 4 * 12);
}

// What it gives in between arrives, and is as fresh as that of others.
TEST(Training, WhoIsLeftOutOfStatesAloneKeepsTheWeightOfItsWork) {
  RunPlan plan = plan_with(TrainingMode::collective);
  plan.state_every = 2;
  Trainee trainee(plan);
  Random random(3);
  for (int step = 0; step < 100; ++step) {
    trainee.work(draw_samples(4, random));
    const StepRequest request = trainee.training.begin(run_at(0));
    const bool is_state = request.what == Averaged::state;
    EXPECT_TRUE(is_state || step < 2 || request.weight == 8) << request.weight;
    trainee.training.settle(is_state ? left_out(request) : average({request, request}).front());
  }
}

// It leaves out every other step, and each step of the state makes up for that.
TEST(Training, TheWorkOfASlowDeviceKeepsItsWeight) {
  for (const auto mode : {TrainingMode::collective, TrainingMode::outer}) {
    RunPlan plan = plan_with(mode);
    plan.state_every = 4;
    Trainee trainee(plan);
    for (std::uint64_t step = 2; step <= 200; step += 2) {
      trainee.training.add_batch(4);
      const StepRequest request = trainee.training.begin(run_at(step));
      const bool is_state = request.what == Averaged::state;
      EXPECT_TRUE(is_state || request.weight >= 4) << step << ": " << request.weight;
      trainee.training.settle(average({request, request}).front());
    }
  }
}

// If they are gone from then on, this peer goes on alone.
TEST(Training, WorkThatCameTooLateIsHandedOverAgain) {
  for (const auto mode : {TrainingMode::collective, TrainingMode::outer}) {
    Trainee trainee(plan_with(mode));
    Random random(3);
    trainee.work(draw_samples(6, random));
    const std::vector<float> before = trainee.model.parameters();
    trainee.training.settle(alone(trainee.training.begin(run_at(1))));
    EXPECT_EQ(trainee.model.parameters(), before);
    const StepRequest again = trainee.training.begin(run_at(1));
    EXPECT_EQ(again.weight, 6);
    trainee.training.settle(alone(again));
    EXPECT_NE(trainee.model.parameters(), before);
    EXPECT_EQ(trainee.training.samples_since_step(), 0);
  }
}

// All are called to the last step before anybody begins it.
TEST(Training, TheLastWorkOfWhoIsAloneCounts) {
  RunPlan plan = plan_with(TrainingMode::collective);
  plan.steps = 1;
  Trainee trainee(plan);
  Random random(3);
  trainee.work(draw_samples(6, random));
  trainee.training.settle(alone(trainee.training.begin(run_at(1))));
  EXPECT_EQ(trainee.model.optimizer_steps, 1);
}

// The others have trained as long: what both have learnt since they parted would lead too far.
TEST(Training, WhatWasDoneAloneIsNotAddedToAMeanOfOthers) {
  Trainee trainee(plan_with(TrainingMode::moshpit_sgd));
  Random random(3);
  std::vector<float> handed_over;
  for (int step = 0; step < 3; ++step) {
    trainee.work(draw_samples(4, random));
    handed_over = trainee.model.parameters();
    trainee.training.settle(alone(trainee.training.begin(run_at(0))));
  }
  trainee.work(draw_samples(4, random));
  std::vector<float> expected = trainee.model.parameters();
  for (std::size_t i = 0; i < expected.size(); ++i) expected[i] += 10 - handed_over[i];
  StepOutcome outcome = left_out(trainee.training.begin(run_at(0)));
  outcome.values = std::vector<float>(outcome.values.size(), 10);
  trainee.training.settle(std::move(outcome));
  expect_near(trainee.model.parameters(), expected, 1e-4f);
}

// It takes no time: else a peer without data would take all others to the run's end in a moment.
TEST(Training, ABatchWithoutSamplesMakesNoStep) {
  RunPlan plan = plan_with(TrainingMode::moshpit_sgd);
  plan.overlap = 3;
  Trainee trainee(plan);
  Random random(3);
  trainee.work(draw_samples(4, random));
  for (int i = 0; i < 100; ++i) trainee.training.add_batch(0);
  EXPECT_EQ(trainee.model.optimizer_steps, 1);
  EXPECT_FALSE(trainee.training.is_due(run_at(0)));
  ASSERT_TRUE(trainee.training.is_due(run_at(1))) << "it takes part in what others begin";
  trainee.training.begin(run_at(1));
  for (int i = 0; i < 3; ++i) trainee.training.add_batch(0);
  EXPECT_TRUE(trainee.training.must_wait()) << "and waits for its end as they do";
}

}  // namespace
}  // namespace moshpit
