// Training that has run away: gradients and parameters that are no numbers any more.
#include <cmath>
#include <gtest/gtest.h>
#include <limits>
#include <memory>
#include <vector>

#include "test/support/training_test_trainee.hpp"

namespace moshpit {
namespace {

// With an averaging step due.
std::vector<std::unique_ptr<Trainee>> two_at_work(TrainingMode mode) {
  std::vector<std::unique_ptr<Trainee>> swarm;
  for (int i = 0; i < 2; ++i) swarm.push_back(std::make_unique<Trainee>(plan_with(mode)));
  Random random(10);
  for (int i = 0; i < 4; ++i) {
    for (auto& trainee : swarm) trainee->work(draw_samples(3, random));
  }
  return swarm;
}

TEST(NotFinite, GradientsThatAreNotFiniteAreDropped) {
  Trainee trainee(plan_with(TrainingMode::collective));
  Random random(4);
  trainee.work(draw_samples(6, random));
  trainee.model.gradients()[2] = std::numeric_limits<float>::quiet_NaN();
  trainee.training.add_batch(3);
  EXPECT_EQ(trainee.training.dropped(), 1u);
  EXPECT_EQ(trainee.training.samples_since_step(), 6);
}

TEST(NotFinite, AMoveThatWasNotFiniteIsNotMadeAgain) {
  RunPlan plan = plan_with(TrainingMode::collective);
  plan.overlap = 8;
  plan.state_every = 4;
  Trainee trainee(plan);
  Random random(4);
  for (int step = 1; step <= 5; ++step) {
    trainee.work(draw_samples(6, random));
    const StepRequest request = trainee.training.begin(run_at(0));
    for (const float value : trainee.model.parameters()) EXPECT_TRUE(std::isfinite(value)) << step;
    StepOutcome outcome = average({request}).front();
    if (step == 2) {
      std::vector<float> values = outcome.values.copied();
      values.front() = std::numeric_limits<float>::infinity();
      outcome.values = std::move(values);
    }
    trainee.training.settle(std::move(outcome));
  }
  EXPECT_EQ(trainee.training.standing(), Standing::newcomer) << "nobody has sound parameters";
}

TEST(NotFinite, WhoseTrainingRunsAwayGoesBackToTheMean) {
  for (const auto mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    auto swarm = two_at_work(mode);
    swarm[1]->model.parameters()[0] = std::numeric_limits<float>::infinity();
    swarm[1]->model.statistics()[0] = std::numeric_limits<float>::quiet_NaN();
    step_together(swarm);
    EXPECT_EQ(swarm[1]->training.dropped(), 1u);
    for (auto& trainee : swarm) {
      for (const float value : trainee->training.state()) EXPECT_TRUE(std::isfinite(value));
    }
  }
}

// Its parameters are finite, and so far away that nothing can be learnt there.
TEST(NotFinite, WhoseGradientsAreNotFiniteAnyMoreGoesBackToo) {
  for (const auto mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    auto swarm = two_at_work(mode);
    swarm[1]->model.parameters().assign(TestModel::size, 1e30f);
    swarm[1]->model.gradients()[0] = std::numeric_limits<float>::quiet_NaN();
    swarm[1]->training.add_batch(3);
    step_together(swarm);
    for (auto& trainee : swarm) EXPECT_LT(std::abs(trainee->model.parameters()[0]), 100.0f);
  }
}

TEST(NotFinite, ABadBatchCostsOnlyThatBatch) {
  for (const auto mode : all_modes) {
    auto damaged = two_at_work(mode);
    auto control = two_at_work(mode);
    for (int i = 0; i < 50; ++i) {
      damaged[1]->model.gradients()[0] = std::numeric_limits<float>::quiet_NaN();
      damaged[1]->model.statistics()[0] = std::numeric_limits<float>::quiet_NaN();
      damaged[1]->training.add_batch(3);
      ASSERT_EQ(damaged[1]->model.statistics(), control[1]->model.statistics());
    }
    step_together(damaged);
    step_together(control);
    EXPECT_EQ(damaged[1]->training.state(), control[1]->training.state());
    EXPECT_EQ(damaged[1]->model.memory(), control[1]->model.memory());
    EXPECT_EQ(damaged[1]->training.dropped(), 50u);
    EXPECT_EQ(damaged[1]->training.take_warnings().size(), 6u) << "the 1st, 2nd, ... 32nd time";
  }
}

// A checkpoint may be written at any moment, and newcomers come.
TEST(NotFinite, TheStateIsNeverThatOfATrainingThatHasRunAway) {
  for (const auto mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    auto swarm = two_at_work(mode);
    step_together(swarm);
    const std::vector<float> mean = swarm[0]->training.state();
    swarm[0]->model.parameters().assign(TestModel::size, 1e20f);
    swarm[0]->model.statistics()[0] = 1e20f;
    swarm[0]->model.gradients()[0] = std::numeric_limits<float>::quiet_NaN();
    swarm[0]->training.add_batch(3);
    const std::vector<float> state = swarm[0]->training.state();
    ASSERT_EQ(state.size(), mean.size());
    for (std::size_t i = 0; i <= TestModel::size; ++i) EXPECT_EQ(state[i], mean[i]);
  }
}

// It may have been alone for days, and has written checkpoints of that.
TEST(NotFinite, WhatAPeerHasLearntAloneStaysButForTheLatestPeriod) {
  Trainee trainee(plan_with(TrainingMode::moshpit_sgd));
  Random random(4);
  std::vector<float> handed_over;
  for (int step = 0; step < 3; ++step) {
    trainee.work(draw_samples(6, random));
    StepRequest request = trainee.training.begin(run_at(0));
    handed_over = trainee.model.parameters();
    trainee.training.settle(alone(request));
  }
  trainee.model.parameters()[0] = std::numeric_limits<float>::quiet_NaN();
  trainee.training.begin(run_at(0));
  EXPECT_EQ(trainee.model.parameters(), handed_over);
}

TEST(NotFinite, TheStatisticsOfACollectiveRunGoBackToTheLatestThatWereSound) {
  Trainee trainee(plan_with(TrainingMode::collective));
  trainee.training.load_state(std::vector<float>(trainee.training.state().size(), 5), 0,
                              Standing::level);
  for (int i = 0; i < 2; ++i) {
    trainee.model.statistics()[0] = std::numeric_limits<float>::quiet_NaN();
    trainee.model.gradients()[0] = std::numeric_limits<float>::quiet_NaN();
    trainee.training.add_batch(3);
    trainee.training.settle(alone(trainee.training.begin(run_at(0))));
    EXPECT_EQ(trainee.model.statistics()[0], 5);
  }
}

// A momentum that is of no average would throw the parameters off once more.
TEST(NotFinite, WhatAnOptimizerKeepsToItselfIsForgottenToo) {
  TestModel model;
  std::vector<float> momentum(TestModel::size, 1e18f);
  TrainedModel trained = model.trained();
  trained.own_memory = momentum;
  Training training(plan_with(TrainingMode::moshpit_sgd), std::move(trained), 0, Standing::level,
                    start);
  training.add_batch(1);
  EXPECT_EQ(momentum[0], 1e18f);
  model.parameters()[0] = std::numeric_limits<float>::infinity();
  training.begin(run_at(0));
  EXPECT_EQ(momentum, std::vector<float>(TestModel::size));
}

}  // namespace
}  // namespace moshpit
