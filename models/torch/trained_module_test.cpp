// LibTorch modules under a Trainer, in runs on this machine: what joiners and resumed peers get,
// and what averaging leaves alone.
#include <filesystem>
#include <functional>
#include <gtest/gtest.h>
#include <limits>
#include <string>
#include <thread>
#include <unistd.h>
#include <vector>

#include "moshpit/moshpit.hpp"
#include "moshpit/torch/module_vectors.hpp"

namespace moshpit {
namespace {

struct GatedOptions {
  bool swapped = false;  // registers its layers and buffers in the other order
  bool with_norm = false;
  bool with_adam = true;
  ModuleOptions module = {};
};

struct Gated : torch::nn::Module {
  explicit Gated(const GatedOptions& options) {
    std::vector<std::string> names = {"gate", "value", "unused"};
    if (options.swapped) std::swap(names.front(), names.back());
    for (const std::string& name : names) {
      register_module(name, torch::nn::Linear(4, 4));
      register_buffer(name + "_index", torch::zeros({3}, torch::kInt64));
    }
    register_buffer("frequencies", torch::pow(10000, -torch::arange(32.0) / 32));
    register_buffer("lowest", torch::full({4}, std::numeric_limits<float>::lowest()));
    register_buffer("codebook", torch::zeros({2}));
    register_buffer("mask", torch::zeros({1}).expand({2, 2}).log());
    register_buffer("flags", torch::zeros({1}, torch::kBool).expand({3}));
    register_buffer("half", torch::zeros({3}, torch::kHalf));
    register_buffer("double", torch::zeros({1}, torch::kFloat64));
    register_buffer("complex", torch::zeros({1}, torch::kComplexFloat));
    register_parameter("ema", torch::zeros({4}), false);
    if (!options.with_norm) return;
    // A pretrained layer that stays in eval mode.
    const auto norm = register_module("norm", torch::nn::BatchNorm1d(4));
    norm->running_mean.copy_(torch::arange(4.0) / 7);
    norm->running_var.fill_(1.0 / 3);
  }

  torch::Tensor layer(const char* name, const torch::Tensor& points) const {
    return named_children()[name]->as<torch::nn::Linear>()->forward(points);
  }
  torch::Tensor loss() const {
    const torch::Tensor points = torch::arange(32.0).sin().view({8, 4});
    return (layer("gate", points).sigmoid() * layer("value", points) - points).pow(2).mean();
  }
};

std::unique_ptr<torch::optim::Optimizer> optimizer_of(Gated& module, bool with_adam) {
  if (with_adam) {
    return std::make_unique<torch::optim::AdamW>(
        module.parameters(), torch::optim::AdamWOptions(0.05).weight_decay(0.1));
  }
  return std::make_unique<torch::optim::SGD>(module.parameters(), 0.1);
}

struct GatedPeer {
  explicit GatedPeer(const GatedOptions& options = {})
      : module(options),
        optimizer(optimizer_of(module, options.with_adam)),
        vectors(ModuleVectors::of(module, optimizer.get(), options.module).value()) {
    torch::set_num_threads(1);
  }

  RunPlan plan(TrainingMode mode = TrainingMode::moshpit_sgd) {
    RunPlan made = plan_for(vectors.trained(), mode);
    made.grid = Grid::parse("2").value();
    made.period = 2;
    made.overlap = 0;
    made.state_every = 2;
    made.target_batch = 16;
    return made;
  }

  void backward() {
    optimizer->zero_grad();
    module.loss().backward();
  }

  void step_alone() {
    backward();
    vectors.fetch(vectors.gradients());
    vectors.step();
  }

  void train(Trainer& trainer) {
    while (!trainer.finished()) {
      backward();
      trainer.after_batch(8);
    }
    EXPECT_TRUE(trainer.finish().ok());
  }

  // As floats, the bits of -1 are a NaN.
  void change_buffers() {
    auto buffers = module.named_buffers();
    buffers["gate_index"].fill_(-1);
    buffers["unused_index"].fill_(std::numeric_limits<std::int64_t>::max());
    buffers["flags"].set_data(torch::arange(3).gt(1));
    buffers["mask"].set_data(torch::eye(2).log());
    for (const char* name : {"frequencies", "half", "double", "complex"}) buffers[name].add_(0.1);
  }

  Gated module;
  std::unique_ptr<torch::optim::Optimizer> optimizer;
  ModuleVectors vectors;
};

PeerOptions on_loopback() { return {.listen = "127.0.0.1:0"}; }

void expect_same_tensors(const torch::OrderedDict<std::string, torch::Tensor>& ours,
                         const torch::OrderedDict<std::string, torch::Tensor>& theirs) {
  for (const auto& item : theirs) EXPECT_TRUE(ours[item.key()].equal(item.value())) << item.key();
}

// After one more step they are still the same only if the optimizer state is.
void expect_same_model(GatedPeer& ours, GatedPeer& theirs) {
  ours.step_alone();
  theirs.step_alone();
  expect_same_tensors(ours.module.named_parameters(), theirs.module.named_parameters());
  expect_same_tensors(ours.module.named_buffers(), theirs.module.named_buffers());
}

void train_together(
    const RunPlan& plan, GatedPeer& first, GatedPeer& second,
    const std::function<void()>& once_joined = [] {}) {
  Peer founder = Peer::start_run(plan, on_loopback()).value();
  Peer joiner = Peer::join_run(founder.invite(), "", 0, on_loopback()).value();
  auto leading = Trainer::begin(founder, first.vectors.trained());
  ASSERT_TRUE(leading.ok()) << leading.error().message();
  Trainer following = Trainer::begin(joiner, second.vectors.trained()).value();
  once_joined();
  std::thread other([&] { second.train(following); });
  first.train(*leading);
  other.join();
}

TEST(TrainedModule, AJoinerInAnotherOrderGetsEveryTensorByName) {
  GatedPeer first;
  GatedPeer second({.swapped = true});
  for (int step = 0; step < 3; ++step) first.step_alone();
  first.change_buffers();
  Peer founder = Peer::start_run(first.plan(), on_loopback()).value();
  const Trainer leading = Trainer::begin(founder, first.vectors.trained()).value();
  Peer joiner = Peer::join_run(founder.invite(), "", 0, on_loopback()).value();
  const Trainer following = Trainer::begin(joiner, second.vectors.trained()).value();
  expect_same_model(second, first);
}

TEST(TrainedModule, AResumedPeerGetsAllBuffersAndAveragedEmaWeights) {
  GatedPeer first({.module = {{"ema"}}});
  GatedPeer second({.swapped = true, .module = {{"ema"}}});
  Peer founder = Peer::start_run(first.plan(), on_loopback()).value();
  const Trainer before = Trainer::begin(founder, first.vectors.trained()).value();
  first.change_buffers();
  first.module.named_parameters()["ema"].fill_(0.3);
  for (int step = 0; step < 3; ++step) first.step_alone();
  const std::string folder = testing::TempDir() + "trained-module-" + std::to_string(getpid());
  const std::string file = save_checkpoint(folder, before.checkpoint(), 1).value();
  const Checkpoint checkpoint = load_checkpoint(file).value();
  std::filesystem::remove_all(folder);
  Peer again = Peer::start_run(checkpoint.plan, on_loopback(), checkpoint.step).value();
  const Trainer after = Trainer::resume(again, second.vectors.trained(), checkpoint).value();
  expect_same_model(second, first);
}

TEST(TrainedModule, ACheckpointWithoutALayoutResumes) {
  GatedPeer first({.with_norm = true});
  GatedPeer second({.with_norm = true});
  first.module.named_buffers()["frequencies"].add_(1);
  first.module.named_buffers()["norm.running_var"].add_(1);
  for (int step = 0; step < 3; ++step) first.step_alone();
  const std::span<float> state = first.vectors.state();
  Checkpoint checkpoint;
  checkpoint.plan.elements = state.size();
  checkpoint.sections.push_back({"state", {state.begin(), state.end()}});
  Peer again = Peer::start_run(checkpoint.plan, on_loopback()).value();
  const Trainer after = Trainer::resume(again, second.vectors.trained(), checkpoint).value();
  expect_same_model(second, first);
}

TEST(TrainedModule, BuffersThatNoPeerChangesStayExactUnderEveryCodec) {
  for (const Codec codec : {Codec::bf16, Codec::fp16, Codec::int8}) {
    SCOPED_TRACE(std::string(name_of(codec)));
    const GatedOptions options{.with_norm = codec != Codec::int8, .with_adam = false};
    GatedPeer first(options);
    GatedPeer second(options);
    RunPlan plan = first.plan();
    plan.codec = codec;
    plan.steps = 6;
    train_together(plan, first, second);
    const Gated untouched(options);
    expect_same_tensors(first.module.named_buffers(), untouched.named_buffers());
    expect_same_tensors(second.module.named_buffers(), untouched.named_buffers());
  }
}

TEST(TrainedModule, ABufferOfAnyNameIsAveragedOnceAPeerChangesIt) {
  for (const auto mode :
       {TrainingMode::moshpit_sgd, TrainingMode::collective, TrainingMode::outer}) {
    GatedPeer first({.with_norm = true});
    GatedPeer second({.swapped = true, .with_norm = true});
    RunPlan plan = first.plan(mode);
    plan.steps = 6;
    train_together(plan, first, second, [&] {
      first.module.named_buffers()["codebook"].fill_(1);
      first.module.named_buffers()["norm.running_mean"][0] = 1;
    });
    const auto buffers = second.module.named_buffers();
    const auto mean = buffers["codebook"][0].item<float>();
    EXPECT_GT(mean, 0);
    EXPECT_FLOAT_EQ(mean, buffers["norm.running_mean"][0].item<float>());
    expect_same_tensors(first.module.named_buffers(), buffers);
  }
}

TEST(TrainedModule, ParametersThatNoBatchReachesAreLeftAlone) {
  for (const auto mode :
       {TrainingMode::moshpit_sgd, TrainingMode::collective, TrainingMode::outer}) {
    GatedPeer first;
    GatedPeer second({.swapped = true});
    const torch::Tensor before = first.module.named_parameters()["unused.weight"].detach().clone();
    const auto loss_before = first.module.loss().item<double>();
    RunPlan plan = first.plan(mode);
    plan.steps = 4;
    train_together(plan, first, second);
    for (const GatedPeer* one : {&first, &second}) {
      EXPECT_TRUE(one->module.named_parameters()["unused.weight"].allclose(before));
      EXPECT_LT(one->module.loss().item<double>(), loss_before);
    }
  }
}

}  // namespace
}  // namespace moshpit
