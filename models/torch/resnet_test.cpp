#include "models/torch/resnet.hpp"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <fstream>
#include <gtest/gtest.h>
#include <limits>

#include "models/data/digits.hpp"
#include "models/data/shard.hpp"
#include "models/data/test_picture.hpp"
#include "models/mlp/sgd.hpp"
#include "models/torch/learners.hpp"
#include "models/torch/test_resnet_problem.hpp"
#include "moshpit/torch/module_vectors.hpp"

namespace moshpit {
namespace {

std::int64_t parameters_of(const torch::nn::Module& module) {
  std::int64_t sum = 0;
  for (const auto& parameter : module.parameters()) sum += parameter.numel();
  return sum;
}

// Multiplications with their additions in the convolutions and the last layer, for one image
// forward. Training takes three times as many, and each is two operations.
double multiply_adds(const ResNetOptions& options, std::int64_t height, std::int64_t width) {
  std::int64_t pixels = height * width;
  const auto halve = [&] {  // with these paddings sizes are rounded up
    height = (height + 1) / 2;
    width = (width + 1) / 2;
    pixels = height * width;
  };
  if (!options.small_images) halve();
  const std::int64_t stem_size = options.small_images ? 9 : 49;
  std::int64_t sum = pixels * stem_size * options.channels * options.width;
  if (!options.small_images) halve();
  for (const BlockShape& block : block_shapes(options)) {
    const std::int64_t inner = block.width;
    const std::int64_t out = channels_out(options, inner);
    const std::int64_t before = pixels;
    if (block.stride == 2) halve();
    if (options.bottleneck) {
      sum += before * block.in * inner + pixels * (9 * inner * inner + inner * out);
    } else {
      sum += pixels * 9 * (block.in * inner + inner * out);
    }
    if (block.stride != 1 || block.in != out) sum += pixels * block.in * out;
  }
  return static_cast<double>(sum + features(options) * options.classes);
}

// What torchvision's models of these names have, and the paper's table 1 gives as operations.
TEST(ResNet, ImageNetFormsHaveTheirSizes) {
  EXPECT_EQ(parameters_of(*ResNet(resnet18())), 11'689'512);
  EXPECT_EQ(parameters_of(*ResNet(resnet34())), 21'797'672);
  EXPECT_EQ(parameters_of(*ResNet(resnet50())), 25'557'032);
  EXPECT_NEAR(multiply_adds(resnet18(), 224, 224), 1.8e9, 0.05e9);
  EXPECT_NEAR(multiply_adds(resnet34(), 224, 224), 3.6e9, 0.1e9);
  EXPECT_NEAR(multiply_adds(resnet50(), 224, 224), 4.1e9, 0.1e9);
}

TEST(ResNet, ScoresAreOnePerClassInEveryForm) {
  torch::NoGradGuard untracked;
  ResNet large(resnet50(7));
  EXPECT_EQ(large->forward(torch::zeros({2, 3, 64, 96})).sizes(),
            (std::vector<std::int64_t>{2, 7}));
  ResNet small(small_resnet({1, 28, 28}, 10));
  EXPECT_EQ(small->forward(torch::zeros({2, 1, 28, 28})).sizes(),
            (std::vector<std::int64_t>{2, 10}));
}

TEST(ResNet, SmallOneTakesAboutFiftyMillionOperations) {
  const double forward = 2 * multiply_adds(small_resnet({1, 28, 28}, 10), 28, 28);
  EXPECT_GT(3 * forward, 45e6);
  EXPECT_LT(3 * forward, 60e6);
}

TEST(ResNet, TheSeedDecidesTheWeights) {
  ResNetProblem one(small_resnet({1, 8, 8}, 10), {1, 8, 8});
  ResNetProblem other(small_resnet({1, 8, 8}, 10), {1, 8, 8});
  EXPECT_EQ(one.initial(1), other.initial(1));
  EXPECT_NE(one.initial(1), other.initial(2));
}

// A batch of images that are noise, with labels in turn.
Batch noise(const ImageShape& shape, std::size_t count, std::size_t classes) {
  Random random(3);
  Batch batch;
  for (std::size_t i = 0; i < count * shape.pixels(); ++i) {
    batch.images.push_back(static_cast<float>(random.normal()));
  }
  for (std::size_t i = 0; i < count; ++i) batch.labels.push_back(static_cast<Label>(i % classes));
  return batch;
}

TEST(ResNetProblem, GradientIsTheSlopeOfTheLoss) {
  const ImageShape shape{2, 6, 5};
  ResNetOptions options = small_resnet(shape, 3);
  options.width = 4;
  options.blocks = {1, 1};
  ResNetProblem problem(options, shape);
  std::vector<float> parameters = problem.initial(1);
  Random random(7);
  const Batch batch = noise(shape, 8, 3);
  std::vector<float> gradient(problem.size());
  problem.loss_and_gradient(parameters, batch, gradient);
  // Along random directions, because single slopes drown in rounding.
  std::vector<float> ignored(problem.size());
  for (int direction = 0; direction < 10; ++direction) {
    std::vector<float> nudge(problem.size());
    for (float& value : nudge) value = static_cast<float>(1e-3 * random.normal());
    std::vector<float> above = parameters;
    std::vector<float> below = parameters;
    double expected = 0;
    for (std::size_t i = 0; i < nudge.size(); ++i) {
      above[i] += nudge[i];
      below[i] -= nudge[i];
      expected += double{gradient[i]} * nudge[i];
    }
    const double found = (problem.loss_and_gradient(above, batch, ignored) -
                          problem.loss_and_gradient(below, batch, ignored)) /
                         2;
    EXPECT_NEAR(found, expected, 1e-4 + 0.05 * std::abs(expected));
  }
}

TEST(ResNetProblem, RunningStatisticsMoveInTrainingAndOnlyThere) {
  const ImageShape shape{1, 8, 8};
  ResNetProblem problem(small_resnet(shape, 3), shape);
  const auto parameters = problem.initial(1);
  const std::vector<float> fresh(problem.buffers().begin(), problem.buffers().end());
  std::vector<float> gradient(problem.size());
  problem.loss_and_gradient(parameters, noise(shape, 8, 3), gradient);
  const std::vector<float> moved(problem.buffers().begin(), problem.buffers().end());
  EXPECT_NE(fresh, moved);
  const Examples examples{shape, std::vector<std::uint8_t>(4 * 64, 100), {0, 1, 2, 0}};
  const double before = problem.evaluate(parameters, examples).loss;
  EXPECT_EQ(moved, std::vector<float>(problem.buffers().begin(), problem.buffers().end()));
  std::ranges::copy(fresh, problem.buffers().begin());
  EXPECT_NE(problem.evaluate(parameters, examples).loss, before);
  EXPECT_EQ(problem.evaluate(parameters, Examples{shape, {}, {}}).loss, 0);
}

TEST(ResNetProblem, LearnsDigits) {
  const Dataset digits = draw_digits({.train = 4'000, .test = 500, .seed = 1});
  ResNetOptions options = small_resnet(digits.shape(), digits.classes);
  options.width = 8;
  ResNetProblem problem(options, digits.shape());
  std::vector<float> parameters = problem.initial(1);
  std::vector<float> gradient(problem.size());
  Sgd sgd(problem.size());
  Shard shard(digits.train.size(), 0, 1, 1);
  Batch batch;
  const int steps = 200;
  for (int step = 0; step < steps; ++step) {
    shard.next(digits.train, 32, batch);
    problem.loss_and_gradient(parameters, batch, gradient);
    sgd.step(parameters, gradient, 0.3f * static_cast<float>(steps - step) / steps);
  }
  const Evaluation learnt = problem.evaluate(parameters, digits.test);
  EXPECT_GT(learnt.accuracy, 0.9);
  EXPECT_LT(learnt.loss, 0.4);
}

// With a batch of one, LibTorch normalises no single value.
TEST(ResNetLearner, TrainsOnImagesOfWhichOnePixelIsLeft) {
  const ImageShape shape{1, 4, 4};
  const Examples two{shape, std::vector<std::uint8_t>(32), {0, 1}};
  const auto learner = resnet_learner("", small_resnet(shape, 2), {2, two, two}, {}, {}).value();
  learner->begin(1);
  for (const std::size_t examples : {2u, 1u}) {
    EXPECT_GT(learner->work(examples, 0.1), 0) << examples;
  }
}

// The loss is no number either way.
TEST(ResNetLearner, ADivergedTrainingIsNoFaultOfAPicture) {
  const std::string readable = testing::TempDir() + "moshpit_grey_pixel.png";
  std::ofstream(readable, std::ios::binary) << grey_pixel;
  const ImageShape shape{1, 8, 8};
  Dataset data{2, {shape, std::vector<std::uint8_t>(64), {0}}, {shape, {}, {0, 1}}};
  data.test.files = {readable, "nowhere.png"};
  const auto learner = resnet_learner("", small_resnet(shape, 2), data, {}, {}).value();
  std::ranges::fill(learner->trained(TrainingMode::collective).parameters,
                    std::numeric_limits<float>::quiet_NaN());
  EXPECT_TRUE(std::isnan(learner->evaluate().loss));
  EXPECT_EQ(learner->problem()->code(), ErrorCode::bad_data);
}

// What was read before would be taken for the whole.
TEST(ResNetLearner, AnEvaluationWhoseDiskGoesAwayHasNoResult) {
  const std::string picture = testing::TempDir() + "moshpit_picture_that_goes.png";
  std::ofstream(picture, std::ios::binary) << grey_pixel;
  const ImageShape shape{1, 8, 8};
  const std::size_t images = 600;
  Dataset data{2, {shape, std::vector<std::uint8_t>(64), {0}}, {shape, {}, {}}};
  data.test.labels.resize(images);
  data.test.files.assign(images, picture);
  std::fill_n(data.test.files.rbegin(), images / 2, "nowhere.png");  // all of a class
  const auto learner = resnet_learner("", small_resnet(shape, 2), data, {}, {}).value();
  EXPECT_TRUE(std::isfinite(learner->evaluate().accuracy));
  EXPECT_EQ(learner->problem()->code(), ErrorCode::bad_data);
  const auto lose_disk = [&] { return std::remove(picture.c_str()) == 0; };
  EXPECT_TRUE(std::isnan(learner->evaluate(lose_disk).accuracy));
  EXPECT_EQ(learner->problem()->code(), ErrorCode::io);
}

// Whoever is told to leave looks at no more pictures.
TEST(ResNetLearner, AnEvaluationEndsWhenItIsToldTo) {
  const ImageShape shape{1, 8, 8};
  const std::size_t images = 600;
  const Examples test{shape, std::vector<std::uint8_t>(64 * images), std::vector<Label>(images)};
  const Dataset data{2, {shape, std::vector<std::uint8_t>(64), {0}}, test};
  const auto learner = resnet_learner("", small_resnet(shape, 2), data, {}, {}).value();
  int batches = 0;
  EXPECT_GT(learner->evaluate([&] { return ++batches < 2; }).loss, 0);
  EXPECT_EQ(batches, 2);
}

}  // namespace
}  // namespace moshpit
