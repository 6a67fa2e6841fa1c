#include "moshpit/torch/module_vectors.hpp"

#include <gtest/gtest.h>
#include <limits>
#include <numeric>
#include <sstream>

#include "moshpit/torch/lamb.hpp"

namespace moshpit {
namespace {

namespace optim = torch::optim;

torch::nn::Sequential small_network() {
  torch::manual_seed(1);
  return torch::nn::Sequential(torch::nn::Linear(3, 4), torch::nn::BatchNorm1d(4),
                               torch::nn::Linear(4, 2));
}
constexpr std::size_t network_parameters = 3 * 4 + 4 + 4 + 4 + 4 * 2 + 2;

torch::Tensor inputs() {
  torch::manual_seed(2);
  return torch::randn({8, 3});
}

torch::Tensor loss_of(torch::nn::Sequential& network) {
  return network->forward(inputs()).pow(2).sum();
}

std::vector<float> copied(std::span<const float> values) { return {values.begin(), values.end()}; }

// All parameters one after the other.
std::vector<float> parameters_of(torch::nn::Sequential& network) {
  std::vector<float> all;
  for (const auto& parameter : network->parameters()) {
    const auto flat = parameter.detach().flatten();
    all.insert(all.end(), flat.data_ptr<float>(), flat.data_ptr<float>() + flat.numel());
  }
  return all;
}

TEST(ModuleVectors, SpansAreTheModulesOwnMemory) {
  auto network = small_network();
  const auto before = parameters_of(network);
  auto vectors = ModuleVectors::of(*network, nullptr).value();
  ASSERT_EQ(vectors.parameters().size(), network_parameters);
  EXPECT_EQ(copied(vectors.parameters()), before);
  EXPECT_EQ(vectors.buffers().size(), 8u);  // four means and four variances
  EXPECT_EQ(vectors.optimizer_state().size(), 0u);

  std::iota(vectors.parameters().begin(), vectors.parameters().end(), 1.0f);
  vectors.store(vectors.parameters());
  EXPECT_EQ(parameters_of(network), copied(vectors.parameters()));
  EXPECT_EQ(network->parameters()[0].data_ptr<float>(), vectors.parameters().data());

  loss_of(network).backward();
  EXPECT_EQ(network->parameters()[0].grad().data_ptr<float>(), vectors.gradients().data());
  EXPECT_NE(vectors.gradients()[0], 0);
  EXPECT_NE(vectors.buffers()[0], 0) << "the running mean moved";
}

TEST(ModuleVectors, GradientsAddUpUntilTheyAreZeroed) {
  auto network = small_network();
  network->eval();  // so that running statistics do not differ between the two
  auto vectors = ModuleVectors::of(*network, nullptr).value();
  loss_of(network).backward();
  const auto once = copied(vectors.gradients());
  loss_of(network).backward();
  for (std::size_t i = 0; i < once.size(); ++i) {
    EXPECT_NEAR(vectors.gradients()[i], 2 * once[i], 1e-5 * (1 + std::abs(once[i])));
  }
  vectors.zero_gradients();
  for (float slope : vectors.gradients()) EXPECT_EQ(slope, 0);
}

// Newer LibTorch drops gradients in zero_grad(), and backward() makes new ones elsewhere.
TEST(ModuleVectors, FetchFindsGradientsThatLieElsewhere) {
  auto network = small_network();
  auto vectors = ModuleVectors::of(*network, nullptr).value();
  for (auto& parameter : network->parameters()) parameter.mutable_grad() = torch::Tensor();
  loss_of(network).backward();
  const float slope = network->parameters()[0].grad().flatten()[0].item<float>();
  EXPECT_NE(slope, 0);
  EXPECT_EQ(vectors.gradients()[0], 0);
  vectors.fetch(vectors.gradients());
  EXPECT_EQ(vectors.gradients()[0], slope);
  EXPECT_EQ(network->parameters()[0].grad().data_ptr<float>(), vectors.gradients().data());
  for (auto& parameter : network->parameters()) parameter.mutable_grad() = torch::Tensor();
  vectors.fetch(vectors.gradients());
  EXPECT_EQ(vectors.gradients()[0], 0);
}

// LibTorch's usual loop: an older one writes zeros into the gradients, a newer one drops them.
TEST(ModuleVectors, TheOptimizerMayZeroTheGradients) {
  auto plain = small_network();
  loss_of(plain).backward();
  const float slope = plain->parameters()[0].grad().flatten()[0].item<float>();
  auto network = small_network();
  optim::SGD optimizer(network->parameters(), 0.1);
  auto vectors = ModuleVectors::of(*network, &optimizer).value();
  for (int i = 0; i < 2; ++i) {
    optimizer.zero_grad();
    loss_of(network).backward();
    vectors.fetch(vectors.gradients());
    EXPECT_EQ(vectors.gradients()[0], slope);
  }
}

// What is loaded gives a module's tensors memory of their own.
TEST(ModuleVectors, WhatIsLoadedLaterIsWhatIsAveraged) {
  auto other = small_network();
  torch::NoGradGuard untracked;
  for (auto& parameter : other->parameters()) parameter.fill_(5);
  std::stringstream file;
  torch::save(other, file);
  auto network = small_network();
  optim::SGD optimizer(network->parameters(), 0.1);
  auto vectors = ModuleVectors::of(*network, &optimizer).value();
  torch::load(network, file);
  const TrainedModel model = vectors.trained();
  EXPECT_EQ(model.parameters[0], 5);
  model.parameters[0] = 7;
  model.store(model.parameters);
  EXPECT_EQ(parameters_of(network)[0], 7);
}

// The mean of the others' gradients comes after the module's own were taken away.
TEST(ModuleVectors, AStepGoesAlongTheGradientsWhateverTheModuleHas) {
  auto network = small_network();
  optim::SGD optimizer(network->parameters(), 0.5);
  auto vectors = ModuleVectors::of(*network, &optimizer).value();
  for (auto& parameter : network->parameters()) parameter.mutable_grad() = torch::Tensor();
  const float before = vectors.parameters()[0];
  vectors.gradients()[0] = 2;
  vectors.step();
  EXPECT_FLOAT_EQ(vectors.parameters()[0], before - 1);
}

TEST(ModuleVectors, TheirMemoryIsOfFloatsWhateverTorchPrefers) {
  auto network = small_network();
  torch::set_default_dtype(caffe2::TypeMeta::Make<double>());
  EXPECT_EQ(ModuleVectors::of(*network, nullptr).value().parameters().size(), network_parameters);
  torch::set_default_dtype(caffe2::TypeMeta::Make<float>());
}

std::unique_ptr<optim::Optimizer> optimizer_for(int kind, torch::nn::Sequential& network) {
  const auto parameters = network->parameters();
  switch (kind) {
    case 0:
      return std::make_unique<optim::SGD>(parameters, optim::SGDOptions(0.01).momentum(0.9));
    case 1:
      return std::make_unique<optim::SGD>(parameters, optim::SGDOptions(0.01));
    case 2:
      return std::make_unique<optim::Adam>(parameters, optim::AdamOptions(0.01));
    case 3:
      return std::make_unique<optim::Adam>(parameters, optim::AdamOptions().amsgrad(true));
    case 4:
      return std::make_unique<optim::AdamW>(parameters, optim::AdamWOptions(0.01));
    default:
      return std::make_unique<Lamb>(lamb_groups(*network, LambOptions(0.01)));
  }
}
constexpr std::size_t state_tensors[] = {1, 0, 2, 3, 2, 2};  // each as large as the parameters
constexpr std::size_t parameter_tensors = 6;

// With the count of steps of each parameter, but for SGD.
constexpr std::size_t state_size(int kind) {
  return state_tensors[kind] * network_parameters + (kind < 2 ? 0 : parameter_tensors);
}

void train_step(torch::nn::Sequential& network, ModuleVectors& vectors) {
  vectors.zero_gradients();
  loss_of(network).backward();
  vectors.step();
}

class EachOptimizer : public testing::TestWithParam<int> {};

// Steps through the vectors are the optimizer's own steps, though its state was created before.
TEST_P(EachOptimizer, StepsAsWithoutVectors) {
  auto plain = small_network();
  auto network = small_network();
  auto plain_optimizer = optimizer_for(GetParam(), plain);
  auto optimizer = optimizer_for(GetParam(), network);
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  const std::size_t size = state_size(GetParam());
  ASSERT_EQ(vectors.optimizer_state().size(), size);
  for (int step = 0; step < 5; ++step) {
    plain_optimizer->zero_grad();
    loss_of(plain).backward();
    plain_optimizer->step();
    train_step(network, vectors);
  }
  EXPECT_EQ(copied(vectors.parameters()), parameters_of(plain));
  EXPECT_EQ(vectors.optimizer_state().size(), size);
  for (std::size_t i = 0; i < size; i += network_parameters) {
    EXPECT_NE(vectors.optimizer_state()[i], 0);
  }
}

// Who takes over another's state goes on exactly as that one does.
TEST_P(EachOptimizer, StateIsAllThatALatecomerNeeds) {
  auto network = small_network();
  auto late = small_network();
  auto optimizer = optimizer_for(GetParam(), network);
  auto late_optimizer = optimizer_for(GetParam(), late);
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  auto late_vectors = ModuleVectors::of(*late, late_optimizer.get()).value();
  for (int i = 0; i < 3; ++i) train_step(network, vectors);
  std::ranges::copy(vectors.state(), late_vectors.state().begin());
  late_vectors.store(late_vectors.state());
  for (int i = 0; i < 3; ++i) {
    train_step(network, vectors);
    train_step(late, late_vectors);
  }
  EXPECT_EQ(copied(late_vectors.state()), copied(vectors.state()));
}

INSTANTIATE_TEST_SUITE_P(ModuleVectors, EachOptimizer, testing::Range(0, 6));

TEST(ModuleVectors, KeepsTheStateThatAnOptimizerHasAlready) {
  auto network = small_network();
  auto optimizer = optimizer_for(2, network);
  loss_of(network).backward();
  optimizer->step();
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  EXPECT_NE(vectors.optimizer_state()[0], 0);
  EXPECT_EQ(vectors.optimizer_state().back(), 1) << "steps seen";
}

TEST(ModuleVectors, AveragedIsBuffersAndOptimizerState) {
  auto network = small_network();
  auto optimizer = optimizer_for(2, network);
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  EXPECT_EQ(vectors.averaged().data(), vectors.buffers().data());
  EXPECT_EQ(vectors.averaged().size(), 8 + state_size(2));
  EXPECT_EQ(vectors.state().size(), network_parameters + vectors.averaged().size());
}

TEST(ModuleVectors, TrainedIsWhatATrainerTakes) {
  auto network = small_network();
  auto optimizer = optimizer_for(2, network);
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  const TrainedModel model = vectors.trained();
  EXPECT_EQ(model.parameters.size(), network_parameters);
  EXPECT_EQ(model.gradients.size(), network_parameters);
  EXPECT_EQ(model.statistics.size(), 8u);
  EXPECT_EQ(model.optimizer_state.size(), state_size(2));
  const auto before = parameters_of(network);
  std::fill(model.gradients.begin(), model.gradients.end(), 1.0f);
  model.optimizer_step();
  EXPECT_NEAR(parameters_of(network)[0], before[0] - 0.01f, 1e-6);
}

// An optimizer decays what has a gradient, if only of zeros.
TEST(ModuleVectors, WhatIsFrozenStaysAndDoesNotTravel) {
  auto network = small_network();
  for (auto& parameter : network[0]->parameters()) parameter.set_requires_grad(false);
  const auto frozen = network[0]->parameters()[0].clone();
  optim::AdamW optimizer(network->parameters(), optim::AdamWOptions(0.1).weight_decay(0.5));
  auto vectors = ModuleVectors::of(*network, &optimizer).value();
  constexpr std::size_t rest = network_parameters - (3 * 4 + 4);
  EXPECT_EQ(vectors.parameters().size(), rest);
  EXPECT_EQ(vectors.optimizer_state().size(), 2 * rest + 4) << "and steps seen by four tensors";
  const float moving = vectors.parameters().back();
  for (int i = 0; i < 3; ++i) {
    if (i == 1) network[0]->parameters()[0].set_requires_grad(true);  // as some thaw one by one
    vectors.zero_gradients();
    loss_of(network).backward();
    vectors.fetch(vectors.gradients());
    vectors.step();
  }
  EXPECT_TRUE(network[0]->parameters()[0].equal(frozen));
  EXPECT_NE(vectors.parameters().back(), moving);
}

TEST(ModuleVectors, OtherFrozenWeightsAreTold) {
  const auto frozen_in = [](auto change) {
    auto network = small_network();
    for (auto& parameter : network[0]->parameters()) parameter.set_requires_grad(false);
    change(*network[0]->as<torch::nn::Linear>());
    auto optimizer = optimizer_for(0, network);
    return ModuleVectors::of(*network, optimizer.get()).value().trained().frozen;
  };
  const auto same = frozen_in([](auto&) {});
  EXPECT_NE(same, 0u);
  EXPECT_EQ(frozen_in([](auto&) {}), same);
  EXPECT_EQ(frozen_in([](auto& layer) {
              layer.weight.set_data(layer.weight.to(torch::kBFloat16).to(torch::kFloat32));
            }),
            same)
      << "in fewer bits";
  EXPECT_NE(frozen_in([](auto& layer) { layer.bias.set_data(layer.bias + 1); }), same);
  auto network = small_network();
  auto optimizer = optimizer_for(0, network);
  EXPECT_EQ(ModuleVectors::of(*network, optimizer.get()).value().trained().frozen, 0u);
}

TEST(ModuleVectors, WhatIsFrozenLaterIsMovedByNoMomentum) {
  auto network = small_network();
  auto optimizer = optimizer_for(0, network);
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  train_step(network, vectors);
  for (auto& parameter : network[0]->parameters()) parameter.set_requires_grad(false);
  const auto frozen = network[0]->parameters()[0].clone();
  const float moving = vectors.parameters().back();
  train_step(network, vectors);
  EXPECT_TRUE(network[0]->parameters()[0].equal(frozen));
  EXPECT_NE(vectors.parameters().back(), moving);
}

// A mean of -inf is no number, and a mask with zeros in it shows the future.
TEST(ModuleVectors, MasksAndCountersStayWithTheirPeer) {
  auto network = small_network();
  network->register_buffer("mask", torch::full({2, 2}, -std::numeric_limits<float>::infinity()));
  network->register_buffer("places", torch::arange(4, torch::kInt32));
  network->register_buffer("where", torch::ones({3}, torch::kBool));
  EXPECT_EQ(ModuleVectors::of(*network, nullptr).value().buffers().size(), 8u);
}

TEST(ModuleVectors, ALatecomerGoesOnWithStatisticsThatHaveNoMomentum) {
  const auto options = torch::nn::BatchNormOptions(3).momentum(c10::nullopt);
  torch::nn::Sequential early{torch::nn::BatchNorm1d(options)};
  torch::nn::Sequential late{torch::nn::BatchNorm1d(options)};
  auto of_early = ModuleVectors::of(*early, nullptr).value();
  auto of_late = ModuleVectors::of(*late, nullptr).value();
  for (int batch = 0; batch < 5; ++batch) early->forward(inputs());
  of_early.fetch(of_early.buffers());
  std::ranges::copy(of_early.state(), of_late.state().begin());
  of_late.store(of_late.state());
  for (auto* network : {&early, &late}) (*network)->forward(inputs() + 1);
  EXPECT_EQ(copied(of_late.buffers()), copied(of_early.buffers()));
  of_late.store(of_late.buffers());  // they say 5
  const torch::Tensor count = late->named_buffers()["0.num_batches_tracked"];
  EXPECT_EQ(count.item<std::int64_t>(), 6);
  EXPECT_EQ(count.scalar_type(), torch::kInt64) << "as in the files that it loads";
}

TEST(ModuleVectors, TheLearningRateIsSetInEveryGroup) {
  auto network = small_network();
  auto optimizer = optimizer_for(5, network);
  auto vectors = ModuleVectors::of(*network, optimizer.get()).value();
  vectors.set_learning_rate(0.125);
  ASSERT_EQ(optimizer->param_groups().size(), 2u);
  for (const auto& group : optimizer->param_groups()) EXPECT_EQ(group.options().get_lr(), 0.125);
}

void expect_error(torch::nn::Module& module, optim::Optimizer* optimizer, const char* part) {
  const auto vectors = ModuleVectors::of(module, optimizer);
  ASSERT_FALSE(vectors.ok());
  EXPECT_EQ(vectors.error().code(), ErrorCode::invalid_argument);
  EXPECT_NE(vectors.error().message().find(part), std::string::npos) << vectors.error().message();
}

TEST(ModuleVectors, WhatCannotBeAveragedIsRefused) {
  auto network = small_network();
  auto other = small_network();
  optim::SGD elsewhere(other->parameters(), 0.1);
  expect_error(*network, &elsewhere, "do not belong to this module");
  optim::RMSprop unknown(network->parameters());
  expect_error(*network, &unknown, "use SGD, Adam, AdamW or Lamb");
  expect_error(*torch::nn::ReLU(), nullptr, "nothing to train");
  torch::nn::Sequential tied(torch::nn::Linear(2, 2), torch::nn::Linear(2, 2));
  tied[1]->parameters()[0].set_data(tied[0]->parameters()[0]);
  expect_error(*tied, nullptr, "1.weight shares its storage");
  network->to(torch::kFloat64);
  expect_error(*network, nullptr, "0.weight has dtype Double");
}

TEST(ModuleVectors, SharedWeightsCountOnce) {
  torch::nn::Linear layer(2, 2);
  torch::nn::Sequential twice(layer, layer);
  optim::Adam optimizer(twice->parameters());
  auto vectors = ModuleVectors::of(*twice, &optimizer).value();
  EXPECT_EQ(vectors.parameters().size(), 6u);
  EXPECT_EQ(vectors.optimizer_state().size(), 2 * 6u + 2) << "two moments, and steps seen by two";
}

}  // namespace
}  // namespace moshpit
