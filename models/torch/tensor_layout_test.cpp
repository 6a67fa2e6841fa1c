// What the LibTorch adapter makes of each kind of tensor, without a run.
#include <algorithm>
#include <gtest/gtest.h>
#include <limits>
#include <string>
#include <vector>

#include "base/hash.hpp"
#include "models/torch/learning_module.hpp"
#include "moshpit/torch/lamb.hpp"
#include "moshpit/torch/module_vectors.hpp"

namespace moshpit {
namespace {

using torch::Tensor;

// A module with parameters of these names, in this order. Each is filled with its first letter.
struct Named : torch::nn::Module {
  explicit Named(const std::vector<std::string>& names, std::int64_t size = 2) {
    for (const std::string& name : names) {
      register_parameter(name, torch::full({size}, static_cast<float>(name[0])));
    }
  }
  Tensor operator[](const std::string& name) const { return named_parameters()[name]; }
};

std::vector<float> values_in(const Tensor& tensor) {
  const Tensor flat = tensor.detach().flatten().to(torch::kFloat32).contiguous();
  return {flat.data_ptr<float>(), flat.data_ptr<float>() + flat.numel()};
}

bool mentions(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

std::string layout_with_adam(torch::nn::Module& module) {
  torch::optim::Adam adam(module.parameters());
  return ModuleVectors::of(module, &adam).value().trained().layout;
}

std::string refusal_of(torch::nn::Module& module, const ModuleOptions& options = {}) {
  const auto vectors = ModuleVectors::of(module, nullptr, options);
  return vectors ? "accepted" : vectors.error().message();
}

TEST(TensorLayout, NamesEachTensorWithItsShape) {
  Named module({"a"});
  module.register_buffer("mask", torch::ones({2, 3}, torch::kBool));
  module.register_buffer("running_mean", torch::ones({4}));
  module.register_parameter("base", torch::ones({5}), false);
  EXPECT_EQ(layout_with_adam(module),
            "parameter a [2]\naveraged running_mean [4]\nfrozen base [5]\nbuffer mask [2, 3] Bool\n"
            "optimizer a.exp_avg [2]\noptimizer a.exp_avg_sq [2]\noptimizer a.step []");
}

TEST(TensorLayout, OtherNamesOrShapesAreRefusedWithTheFirstDifference) {
  Named theirs({"a", "b"});
  const std::string layout = layout_with_adam(theirs);
  const auto message = [&](Named module, bool amsgrad = false) {
    torch::optim::Adam adam(module.parameters(), torch::optim::AdamOptions().amsgrad(amsgrad));
    auto vectors = ModuleVectors::of(module, &adam).value();
    const auto arranged = vectors.trained().arranged_as(layout);
    return arranged ? "accepted" : arranged.error().message();
  };
  EXPECT_EQ(message(Named({"b", "a"})), "accepted");
  EXPECT_PRED2(mentions, message(Named({"a", "c"})), "run's model has 'parameter b [2]'");
  EXPECT_PRED2(mentions, message(Named({"c", "a", "b"})), "This model has 'parameter c [2]'");
  EXPECT_PRED2(mentions, message(Named({"b", "a"}, 3)),
               "'parameter a [3]' where the run's has 'parameter a [2]'");
  EXPECT_PRED2(mentions, message(Named({"a", "b"}), true), "a.max_exp_avg_sq");
}

TEST(TensorLayout, ArrangingKeepsEveryValueWithItsTensor) {
  Named theirs({"a", "b"});
  Named ours({"b", "a"});
  torch::optim::Adam adam(ours.parameters(), 0.0);
  auto vectors = ModuleVectors::of(ours, &adam).value();
  (10 * ours["b"]).sum().backward();
  vectors.step();
  const TrainedModel model = vectors.trained().arranged_as(layout_with_adam(theirs)).value();
  using Floats = std::vector<float>;
  const auto all = [](std::span<float> span) { return Floats(span.begin(), span.end()); };
  EXPECT_EQ(all(model.parameters), (Floats{'a', 'a', 'b', 'b'}));
  EXPECT_EQ(all(model.gradients), (Floats{0, 0, 10, 10}));
  EXPECT_EQ(model.optimizer_state[0], 0);
  EXPECT_FLOAT_EQ(model.optimizer_state[4], 1) << "the first moment of b";
  EXPECT_EQ(all(model.optimizer_state.last(2)), (Floats{0, 1})) << "steps";
  EXPECT_EQ(vectors.trained().layout, model.layout);
}

TEST(TensorLayout, TiedAndFrozenWeightsMatchInAnyOrder) {
  const auto build = [](const std::vector<std::string>& names) {
    Named module(names);
    for (Tensor& parameter : module.parameters()) parameter.set_requires_grad(false);
    const Tensor tied = torch::ones({3});
    for (const std::string& name : names) module.register_parameter("tied_" + name, tied);
    return module;
  };
  Named theirs = build({"a", "b"});
  Named ours = build({"b", "a"});
  torch::optim::Adam their_adam(theirs.parameters());
  torch::optim::Adam our_adam(ours.parameters());
  auto their_vectors = ModuleVectors::of(theirs, &their_adam).value();
  auto our_vectors = ModuleVectors::of(ours, &our_adam).value();
  const TrainedModel run = their_vectors.trained();
  const auto arranged = our_vectors.trained().arranged_as(run.layout);
  ASSERT_TRUE(arranged.ok()) << arranged.error().message();
  EXPECT_EQ(arranged->frozen, run.frozen);
}

TEST(TensorLayout, AnEmptyLayoutIsThatOfTheFirstRelease) {
  Named module({"b", "a"}, 1);
  const Tensor second = module.register_parameter("z", torch::full({1}, 2.0), false);
  module.register_parameter("y", torch::full({1}, 1.0), false);
  const Tensor scale = module.register_buffer("scale", torch::zeros({1}));
  module.register_buffer("mask", torch::full({1}, -std::numeric_limits<float>::infinity()));
  module.register_buffer("index", torch::zeros({1}, torch::kInt64));
  const auto options = torch::nn::BatchNormOptions(1).affine(false).momentum(c10::nullopt);
  const auto norm = module.register_module("norm", torch::nn::BatchNorm1d(options));
  torch::optim::Adam adam({module["a"], module["b"]}, torch::optim::AdamOptions().amsgrad(true));
  auto vectors = ModuleVectors::of(module, &adam, {.averaged = {"z"}}).value();
  const TrainedModel model = vectors.trained().arranged_as("").value();
  EXPECT_TRUE(model.attachments.empty());
  float next = 1;
  for (const std::span<float> part : {model.parameters, model.statistics, model.optimizer_state}) {
    for (float& value : part) value = next++;
    model.store(part);
  }
  EXPECT_EQ(next, 15);
  std::vector<Tensor> tensors = {module["b"],        module["a"],       scale,
                                 norm->running_mean, norm->running_var, norm->num_batches_tracked};
  std::vector<float> loaded;
  loaded.reserve(tensors.size());
  for (const Tensor& tensor : tensors) loaded.push_back(tensor.item<float>());
  EXPECT_EQ(loaded, (std::vector<float>{1, 2, 3, 4, 5, 6}));
  model.optimizer_step();  // without gradients: the optimizer only takes its step counts
  std::vector<std::vector<float>> states;
  states.reserve(adam.state().size());
  for (const auto& [key, any] : adam.state()) {
    const auto& state = static_cast<const torch::optim::AdamParamState&>(*any);
    states.push_back({state.exp_avg().item<float>(), state.exp_avg_sq().item<float>(),
                      state.max_exp_avg_sq().item<float>(), static_cast<float>(state.step())});
  }
  std::ranges::sort(states);
  EXPECT_EQ(states, (std::vector<std::vector<float>>{{7, 8, 11, 13}, {9, 10, 12, 14}}));
  EXPECT_EQ(second.item<float>(), 2);
  const std::vector<std::uint16_t> frozen_as_bf16 = {0x4000, 0x3f80};
  EXPECT_EQ(model.frozen,
            read_little_endian<std::uint64_t>(sha256(std::as_bytes(std::span(frozen_as_bf16)))));
}

TEST(TensorLayout, ThatOfTheSecondReleaseHasNoFlags) {
  Named module({"a"});
  const Tensor scale = module.register_buffer("scale", torch::zeros({2}));
  module.register_buffer("running_mean", torch::zeros({1}));
  torch::optim::SGD sgd(module.parameters(), 0.1);
  auto vectors = ModuleVectors::of(module, &sgd).value();
  const std::string stored = "parameter a [2]\naveraged running_mean [1]\nbuffer scale [2] Float";
  EXPECT_EQ(vectors.trained().layout, stored + "\nchanged scale []");
  const TrainedModel model = vectors.trained().arranged_as(stored).value();
  EXPECT_EQ(model.statistics.size(), 1U);
  ASSERT_EQ(model.attachments.size(), 3U);
  std::ranges::copy(std::vector<float>{1, 2, 3}, model.attachments.begin());
  model.store(model.attachments);
  EXPECT_EQ(values_in(scale), (std::vector<float>{2, 3}));
}

TEST(TensorLayout, AJoinerTracksTheRunsBuffersAndKeepsItsInfinities) {
  constexpr float infinity = std::numeric_limits<float>::infinity();
  Named theirs({"a"});
  Named ours({"a"});
  theirs.register_buffer("mask", torch::zeros({2}));
  const Tensor mask = ours.register_buffer("mask", torch::full({2}, infinity));
  torch::optim::Adam adam(ours.parameters());
  auto vectors = ModuleVectors::of(ours, &adam).value();
  const TrainedModel model = vectors.trained().arranged_as(layout_with_adam(theirs)).value();
  using Floats = std::vector<float>;
  const auto sent = [&] {
    model.fetch(model.statistics);
    return Floats(model.statistics.begin(), model.statistics.end());
  };
  mask.fill_(7);
  EXPECT_EQ(sent(), (Floats{7, 7, 1}));
  std::ranges::fill(model.attachments, 3);
  model.store(model.attachments);
  EXPECT_EQ(sent(), (Floats{3, 3, 0})) << "the run's values are no change";
  mask[0] = -infinity;
  EXPECT_EQ(sent(), (Floats{3, 3, 1}));
  model.statistics[1] = 5;
  model.store(model.statistics);
  EXPECT_EQ(values_in(mask), (Floats{-infinity, 5}));
}

TEST(TensorLayout, TheProgramsModelsKeepTheirOwnMomentumInEveryLayout) {
  Named module({"a"});
  const auto options = torch::optim::SGDOptions(0.1).momentum(0.9);
  LearningModule learning(module, std::make_unique<torch::optim::SGD>(module.parameters(), options),
                          false);
  const TrainedModel model = learning.trained(TrainingMode::moshpit_sgd).arranged_as("").value();
  EXPECT_EQ(model.own_memory.size(), 2U);
  EXPECT_TRUE(model.optimizer_state.empty());
}

TEST(TensorKinds, WhatCannotBeTrainedIsRefusedByNameWithTheWayOut) {
  const auto with = [](const Tensor& tensor, bool trained) {
    Named module({"a"});
    module.register_parameter("odd", tensor, trained);
    return refusal_of(module, trained ? ModuleOptions() : ModuleOptions{{"odd"}});
  };
  for (const bool trained : {true, false}) {
    const std::string complex = with(torch::ones({2}, torch::kComplexFloat), trained);
    EXPECT_PRED2(mentions, complex, "odd is complex");
    EXPECT_PRED2(mentions, complex, "view_as_real");
    EXPECT_PRED2(mentions, with(torch::ones({2}, torch::kHalf), trained), "odd has dtype Half");
    EXPECT_PRED2(mentions, with(torch::ones({2}).to_sparse(), trained), "odd is a sparse tensor");
  }
  Named module({"a"});
  EXPECT_PRED2(mentions, refusal_of(module, {{"teacher"}}), "averaged has 'teacher'");
  module.register_buffer("graph", torch::eye(2).to_sparse());
  EXPECT_PRED2(mentions, refusal_of(module), "graph is a sparse tensor");
}

TEST(TensorKinds, AChangeOfShapeOrDtypeIsRefusedByName) {
  const auto message = [](const char* name, const Tensor& changed) -> std::string {
    Named module({"a"});
    const Tensor buffer = module.register_buffer(name, torch::ones({4}));
    torch::optim::SGD sgd(module.parameters(), 0.1);
    auto vectors = ModuleVectors::of(module, &sgd).value();
    const TrainedModel model = vectors.trained();
    buffer.set_data(changed);
    try {
      model.optimizer_step();
    } catch (const c10::Error& error) {
      return error.what_without_backtrace();
    }
    return "accepted";
  };
  EXPECT_PRED2(mentions, message("cache", torch::ones({8})), "cache changed its shape from [4]");
  EXPECT_PRED2(mentions, message("running_max", torch::ones({1})), "running_max changed its shape");
  EXPECT_PRED2(mentions, message("cache", torch::ones({4}, torch::kHalf)), "from Float to Half");
}

TEST(TensorKinds, SparseGradientsAreMadeDense) {
  torch::nn::Embedding table(torch::nn::EmbeddingOptions(3, 1).sparse(true));
  torch::optim::SGD sgd(table->parameters(), 0.1);
  auto vectors = ModuleVectors::of(*table, &sgd).value();
  for (const bool set_to_none : {false, true}) {
    vectors.zero_gradients();
    if (set_to_none) table->weight.mutable_grad() = Tensor();
    table->forward(torch::tensor({2, 0, 2})).sum().backward();
    vectors.fetch(vectors.gradients());
    EXPECT_TRUE(std::ranges::equal(vectors.gradients(), std::vector<float>{1, 0, 2}));
  }
}

TEST(TensorKinds, AGradientOfZerosCountsOnlyIfThisPeersOwnBatchMadeIt) {
  Named module({"a", "b"});
  torch::optim::SGD sgd(module.parameters(), torch::optim::SGDOptions(0.5).weight_decay(1));
  auto vectors = ModuleVectors::of(module, &sgd).value();
  (0 * module["a"]).sum().backward();
  vectors.step();
  EXPECT_EQ(values_in(module["a"])[0], 0.5F * 'a') << "decayed, as LibTorch does";
  EXPECT_EQ(values_in(module["b"])[0], 'b');
  module["a"].sum().backward();
  std::ranges::copy(std::vector<float>{0, 0, 0, 2}, vectors.gradients().begin());
  vectors.store(vectors.gradients());  // the mean of a group
  vectors.step();
  EXPECT_EQ(values_in(module["a"])[0], 0.5F * 'a');
  EXPECT_EQ(values_in(module["b"])[0], 0.5F * 'b');
}

TEST(TensorKinds, AChangeThatIsNotAveragedIsReportedOnce) {
  Named module({"a"});
  const Tensor average = module.register_parameter("ema", torch::ones({2}), false);
  const Tensor codebook = module.register_buffer("codebook", torch::ones({2}, torch::kHalf));
  const Tensor centre = module.register_buffer("centre", torch::ones({2}));
  const Tensor count = module.register_buffer("count", torch::ones({1}, torch::kInt64));
  torch::optim::SGD sgd(module.parameters(), 0.1);
  auto vectors = ModuleVectors::of(module, &sgd).value();
  const TrainedModel model = vectors.trained();
  const auto said_after_changing = [&](const Tensor& tensor) {
    testing::internal::CaptureStderr();
    model.optimizer_step();
    tensor.data().add_(1);
    model.fetch(model.parameters);
    return testing::internal::GetCapturedStderr();
  };
  average.add_(1);  // as loading weights before training does
  EXPECT_EQ(said_after_changing(count), "");
  EXPECT_PRED2(mentions, said_after_changing(average), "frozen parameter ema changes");
  EXPECT_PRED2(mentions, said_after_changing(codebook), "buffer codebook changes");
  EXPECT_EQ(said_after_changing(average), "");
  EXPECT_EQ(said_after_changing(centre), "");
  EXPECT_TRUE(model.fit_to_codec(Codec::int8));
  EXPECT_PRED2(mentions, said_after_changing(centre), "buffer centre changes");
}

TEST(TensorKinds, OptimizerSettingsFollowTheSchedule) {
  Named module({"a"});
  torch::optim::AdamW adamw(module.parameters(), torch::optim::AdamWOptions(0.001));
  auto vectors = ModuleVectors::of(module, &adamw).value();
  const TrainedModel model = vectors.trained();
  EXPECT_EQ(model.optimizer_settings(),
            "AdamW lr=0.001 weight_decay=0.01 betas=0.9,0.999 eps=1e-08");
  vectors.set_learning_rate(0.25);
  EXPECT_PRED2(mentions, model.optimizer_settings(), "lr=0.25 ");
}

TEST(TensorKinds, SettingsOfManyGroupsAreShortAndStillDiffer) {
  const auto settings = [](const std::vector<double>& rates) {
    Named module({"a", "b", "c", "d", "e"});
    std::vector<torch::optim::OptimizerParamGroup> groups;
    groups.reserve(rates.size());
    for (const double rate : rates) {
      groups.emplace_back(std::vector<Tensor>{module.parameters()[groups.size()]},
                          std::make_unique<LambOptions>(rate));
    }
    Lamb lamb(groups);
    auto vectors = ModuleVectors::of(module, &lamb).value();
    return vectors.trained().optimizer_settings();
  };
  EXPECT_EQ(settings({1, 2, 3, 4, 5}).size(), 200U);
  EXPECT_EQ(settings({1, 2, 3, 4, 5}), settings({5, 4, 3, 2, 1}));
  EXPECT_NE(settings({1, 2, 3, 4, 5}), settings({1, 2, 3, 4, 6}));
}

}  // namespace
}  // namespace moshpit
