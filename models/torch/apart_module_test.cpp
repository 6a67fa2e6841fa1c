// ModuleVectors of a module that is elsewhere than its spans, as on a GPU. There is none here: the
// spans get memory of their own.
#include <algorithm>
#include <cmath>
#include <gtest/gtest.h>
#include <limits>
#include <vector>

#include "moshpit/torch/module_vectors.hpp"
#include "test/support/training_test_model.hpp"

namespace moshpit {

struct ModuleVectorsProbe {
  static void part_from_module(ModuleVectors& vectors) {
    vectors.host_ = torch::empty_like(vectors.flat_);
    vectors.host_gradients_ = torch::empty_like(vectors.flat_gradients_);
  }
};

namespace {

struct ApartModule {
  explicit ApartModule(bool apart = true) : is_apart(apart) {
    if (is_apart) ModuleVectorsProbe::part_from_module(vectors);
    forget();
  }

  static torch::nn::Sequential made() {
    torch::manual_seed(1);
    return torch::nn::Sequential(torch::nn::Linear(3, 4), torch::nn::BatchNorm1d(4),
                                 torch::nn::Linear(4, 2));
  }

  // What was fetched for one call is worth nothing in the next.
  void forget() {
    if (!is_apart) return;
    std::ranges::fill(vectors.state(), std::numeric_limits<float>::quiet_NaN());
    std::ranges::fill(vectors.gradients(), std::numeric_limits<float>::quiet_NaN());
  }

  void add_gradients() {
    torch::manual_seed(2);
    network->forward(torch::randn({8, 3})).pow(2).sum().backward();
    forget();
  }

  Training training(TrainingMode mode) {
    RunPlan plan = plan_for(vectors.trained(), mode);
    plan.state_every = 2;
    plan.overlap = 4;
    return Training(plan, vectors.trained(), 0, Training::Standing::level, Time{});
  }

  bool is_apart;
  torch::nn::Sequential network = made();
  torch::optim::Adam optimizer{network->parameters(), torch::optim::AdamOptions(0.01)};
  ModuleVectors vectors = ModuleVectors::of(*network, &optimizer).value();
};

// Steps of both kinds, with work beside them; the others' values are .25 throughout.
std::vector<float> state_after_steps(bool is_apart, TrainingMode mode) {
  ApartModule module(is_apart);
  Training training = module.training(mode);
  const auto work = [&] {
    module.optimizer.zero_grad();
    module.add_gradients();
    training.add_batch(8);
    module.forget();
  };
  for (int step = 0; step < 4; ++step) {
    work();
    const StepRequest request = training.begin({});
    work();
    StepRequest others = request;
    others.values = std::vector<float>(request.values.size(), 0.25f);
    training.settle(average({request, others}).front());
  }
  module.forget();
  return training.state();
}

TEST(ApartModule, IsTrainedAsOneOnTheCpu) {
  for (const auto mode : all_modes) {
    EXPECT_EQ(state_after_steps(true, mode), state_after_steps(false, mode));
  }
}

TEST(ApartModule, NothingTravelsForALocalStep) {
  ApartModule module;
  Training training = module.training(TrainingMode::moshpit_sgd);
  module.forget();
  const torch::Tensor before = module.network->parameters()[0].detach().clone();
  for (int i = 0; i < 3; ++i) {
    module.optimizer.zero_grad();
    module.add_gradients();
    training.add_batch(8);
  }
  EXPECT_EQ(training.dropped(), 0u);
  const torch::Tensor after = module.network->parameters()[0];
  EXPECT_TRUE(after.isfinite().all().item<bool>());
  EXPECT_FALSE(after.equal(before));
  for (const float value : module.vectors.state()) EXPECT_TRUE(std::isnan(value));
  for (const float value : module.vectors.gradients()) EXPECT_TRUE(std::isnan(value));
}

// Trainer::within_batch() settles steps between the parts of a batch.
TEST(ApartModule, GradientsAddUpAcrossAnAveragingStep) {
  ApartModule module;
  module.network->eval();  // so that both parts have the same ones
  Training training = module.training(TrainingMode::moshpit_sgd);
  module.add_gradients();
  const torch::Tensor once = module.network->parameters()[0].grad().clone();
  training.settle(average({training.begin({})}).front());
  module.add_gradients();
  EXPECT_TRUE(module.network->parameters()[0].grad().allclose(2 * once));
}

TEST(ApartModule, GradientsThatAreNotFiniteAreSeenWhereTheyAre) {
  ApartModule module;
  Training training = module.training(TrainingMode::moshpit_sgd);
  for (const float wrong :
       {std::numeric_limits<float>::quiet_NaN(), -std::numeric_limits<float>::infinity()}) {
    module.add_gradients();
    module.network->parameters()[1].mutable_grad()[0] = wrong;
    training.add_batch(8);
  }
  EXPECT_EQ(training.dropped(), 2u);
}

}  // namespace
}  // namespace moshpit
