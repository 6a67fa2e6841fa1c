// For tests of Training: a model with its training, and an averaging step of several of them.
#pragma once

#include <chrono>
#include <cstdint>
#include <gtest/gtest.h>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "test/support/training_test_model.hpp"

namespace moshpit {

using Standing = Training::Standing;
using Samples = std::vector<TestModel::Sample>;

constexpr Time start{std::chrono::seconds(100)};

struct Trainee {
  TestModel model;
  Training training;

  Trainee(RunPlan plan, Standing standing = Standing::level,
          TestModel::Optimizer optimizer = TestModel::Optimizer::sgd)
      : model(optimizer), training(std::move(plan), model.trained(), 0, standing, start) {}

  void work(std::span<const TestModel::Sample> batch) {
    model.compute_gradients(batch);
    training.add_batch(static_cast<double>(batch.size()));
  }
};

inline RunPlan plan_with(TrainingMode mode,
                         TestModel::Optimizer optimizer = TestModel::Optimizer::sgd) {
  TestModel model(optimizer);
  RunPlan plan = plan_for(model.trained(), mode);
  plan.target_batch = 1;
  plan.period = 4;
  return plan;
}

inline Training::Run run_at(std::uint64_t step, bool reached = true) {
  return {step, reached, start};
}

// One averaging step of everybody.
inline void step_together(std::vector<std::unique_ptr<Trainee>>& swarm) {
  std::vector<StepRequest> requests;
  for (auto& trainee : swarm) {
    ASSERT_TRUE(trainee->training.is_due(run_at(0)));
    requests.push_back(trainee->training.begin(run_at(0)));
  }
  auto outcomes = average(requests);
  for (std::size_t i = 0; i < swarm.size(); ++i) {
    swarm[i]->training.settle(std::move(outcomes[i]));
  }
}

inline void expect_near(const std::vector<float>& left, const std::vector<float>& right,
                        float distance) {
  ASSERT_EQ(left.size(), right.size());
  for (std::size_t i = 0; i < left.size(); ++i) EXPECT_NEAR(left[i], right[i], distance);
}

}  // namespace moshpit
