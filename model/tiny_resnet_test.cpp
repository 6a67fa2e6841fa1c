#include "model/tiny_resnet.hpp"

#include <cmath>
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "data/digits.hpp"
#include "data/shard.hpp"
#include "model/sgd.hpp"

namespace moshpit {
namespace {

// Sides that are odd and unequal, several colours, and more classes than a pixel has channels.
constexpr ImageShape odd_shape{3, 13, 10};
constexpr std::size_t many_classes = 19;

Batch noise(std::size_t examples) {
  Random random(5);
  Batch batch;
  for (std::size_t i = 0; i < examples; ++i) {
    for (std::size_t k = 0; k < odd_shape.pixels(); ++k) {
      batch.images.push_back(static_cast<float>(random.normal()));
    }
    batch.labels.push_back(static_cast<Label>(many_classes - 1 - 3 * i));
  }
  return batch;
}

// At first the last layer is zero, and so are the slopes of all others.
std::vector<float> somewhere(const TinyResNet& network) {
  Random random(9);
  std::vector<float> parameters = network.initial(1);
  for (float& parameter : parameters) parameter += static_cast<float>(0.1 * random.normal());
  return parameters;
}

std::vector<float> gradient_of(TinyResNet& network, const Batch& batch) {
  std::vector<float> gradient(network.size());
  network.loss_and_gradient(somewhere(network), batch, gradient);
  return gradient;
}

TEST(TinyResNet, GradientIsTheSlopeOfTheLoss) {
  TinyResNet network(odd_shape, many_classes);
  const Batch batch = noise(6);
  const std::vector<float> gradient = gradient_of(network, batch);
  std::vector<float> parameters = somewhere(network);
  std::vector<float> ignored(network.size());
  // A unit that switches on within the nudge spoils a few of them.
  const float nudge = 1e-3f;
  double errors = 0, slopes = 0;
  for (std::size_t i = 0; i < parameters.size(); i += 7) {
    const float before = parameters[i];
    parameters[i] = before + nudge;
    const double above = network.loss_and_gradient(parameters, batch, ignored);
    parameters[i] = before - nudge;
    const double below = network.loss_and_gradient(parameters, batch, ignored);
    parameters[i] = before;
    const double error = std::abs(gradient[i] - (above - below) / (2 * nudge));
    ASSERT_LT(error, 1e-2) << "parameter " << i;
    errors += error;
    slopes += std::abs(gradient[i]);
  }
  EXPECT_LT(errors, 0.01 * slopes);
}

// Who averages between the parts of a batch computes what the others do.
TEST(TinyResNet, AnExampleCountsTheSameInAnyBatch) {
  TinyResNet network(odd_shape, many_classes);
  const Batch all = noise(6);
  Batch last = all;
  last.images.erase(last.images.begin(), last.images.end() - odd_shape.pixels());
  last.labels = {all.labels.back()};
  const auto of_all = gradient_of(network, all);
  const auto of_five = gradient_of(network, noise(5));
  const auto of_last = gradient_of(network, last);
  for (std::size_t i = 0; i < network.size(); ++i) {
    ASSERT_NEAR(6 * of_all[i], 5 * of_five[i] + of_last[i], 1e-4) << "parameter " << i;
  }
}

TEST(TinyResNet, KernelsOfAnyProcessorAgree) {
  TinyResNet fastest(odd_shape, many_classes);
  TinyResNet portable(odd_shape, many_classes, resnet_kernels_portable());
  const auto one = gradient_of(fastest, noise(6));
  const auto other = gradient_of(portable, noise(6));
  for (std::size_t i = 0; i < one.size(); ++i) ASSERT_NEAR(one[i], other[i], 1e-5) << i;
}

TEST(TinyResNet, BeginsUndecidedWhateverTheImages) {
  for (const ImageShape& shape : {ImageShape{1, 1, 1}, ImageShape{3, 32, 32}}) {
    TinyResNet network(shape, 10);
    const Examples three{shape, std::vector<std::uint8_t>(3 * shape.pixels(), 7), {0, 1, 2}};
    EXPECT_NEAR(network.evaluate(network.initial(1), three).loss, std::log(10.0), 1e-6);
    EXPECT_EQ(network.evaluate(network.initial(1), Examples{shape, {}, {}}).loss, 0);
  }
}

TEST(TinyResNet, LearnsDigits) {
  const Dataset digits = draw_digits({.train = 2'000, .test = 301, .seed = 1});
  TinyResNet network(digits.shape(), digits.classes);
  std::vector<float> parameters = network.initial(1);
  std::vector<float> gradient(network.size());
  Sgd sgd(network.size());
  Shard shard(digits.train.size(), 0, 1, 1);
  Batch batch;
  const int steps = 400;
  for (int step = 0; step < steps; ++step) {
    shard.next(digits.train, 32, batch);
    network.loss_and_gradient(parameters, batch, gradient);
    sgd.step(parameters, gradient, 0.2f * static_cast<float>(steps - step) / steps);
  }
  EXPECT_GT(network.evaluate(parameters, digits.test).accuracy, 0.9);
}

}  // namespace
}  // namespace moshpit
