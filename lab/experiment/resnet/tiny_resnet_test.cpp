#include "lab/experiment/resnet/tiny_resnet.hpp"

#include <algorithm>
#include <cmath>
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "models/data/digits.hpp"
#include "models/data/shard.hpp"
#include "models/mlp/sgd.hpp"
#include "models/mlp/softmax.hpp"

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

// The network written down once more, value by value. Parameters are taken in their order.
class PlainNetwork {
 public:
  explicit PlainNetwork(std::span<const float> parameters) : parameters_(parameters) {}

  double loss(std::span<const float> image, Label label) {
    Map map = activated(stem(image), nullptr, 1);
    for (const int stride : {2, 1}) {  // from 7 x 5 to 4 x 3, which stays
      const Map inner = activated(convolved(map, stride), nullptr, 1);
      map = activated(convolved(inner, 1), &map, stride);
    }
    std::vector<float> scores(32);
    const std::size_t pixels = map.values.size() / 16;
    for (std::size_t tap = 0; tap < 2 * pixels; ++tap) {
      for (std::size_t i = 0; i < 256; ++i) {
        const float value = map.values[tap % pixels * 16 + i / 16];
        scores[tap / pixels * 16 + i % 16] +=
            next() * value / std::sqrt(static_cast<float>(pixels));
      }
    }
    return softmax_loss(std::span(scores).first(many_classes), label);
  }

 private:
  struct Map {
    int height, width;
    std::vector<float> values = std::vector<float>(height * width * 16);

    float at(int y, int x, int channel) const {
      const bool inside = y >= 0 && y < height && x >= 0 && x < width;
      return inside ? values[(y * width + x) * 16 + channel] : 0;
    }
    void add(int channel, float weight, auto value_at) {
      for (int p = 0; p < height * width; ++p) {
        values[p * 16 + channel] += weight * value_at(p / width, p % width);
      }
    }
  };

  float next() { return parameters_[used_++]; }

  Map stem(std::span<const float> image) {
    Map out{7, 5};
    for (int i = 0; i < 3 * 256; ++i) {
      out.add(i % 16, next(), [&](int y, int x) {
        const int row = 2 * y - 1 + i / 64 % 4, column = 2 * x - 1 + i / 16 % 4;
        const bool inside = row >= 0 && row < 13 && column >= 0 && column < 10;
        return inside ? image[i / 256 * 130 + row * 10 + column] : 0;
      });
    }
    return out;
  }

  Map convolved(const Map& in, int stride) {
    Map out{4, 3};
    for (int i = 0; i < 9 * 256; ++i) {
      out.add(i % 16, next(), [&](int y, int x) {
        return in.at(stride * y - 1 + i / 768, stride * x - 1 + i / 256 % 3, i / 16 % 16);
      });
    }
    return out;
  }

  Map activated(const Map& in, const Map* shortcut, int stride) {
    double mean = 0, variance = 1e-5;
    const auto count = static_cast<double>(in.values.size());
    for (const float value : in.values) mean += value / count;
    for (const float value : in.values) variance += (value - mean) * (value - mean) / count;
    Map out{in.height, in.width};
    for (int c = 0; c < 16; ++c) {
      out.add(c, next(), [&](int y, int x) {
        return static_cast<float>((in.at(y, x, c) - mean) / std::sqrt(variance));
      });
    }
    for (int c = 0; c < 16; ++c) {
      out.add(c, next(), [](int, int) { return 1.0f; });
      if (!shortcut) continue;
      out.add(c, 1, [&](int y, int x) { return shortcut->at(stride * y, stride * x, c); });
    }
    for (float& value : out.values) value = std::max(value, 0.0f);
    return out;
  }

  std::span<const float> parameters_;
  std::size_t used_ = 0;
};

TEST(TinyResNet, IsWhatItsDescriptionSays) {
  TinyResNet network(odd_shape, many_classes);
  const std::vector<float> parameters = somewhere(network);
  Examples five{odd_shape, {}, {3, 18, 0, 7, 16}};
  for (std::size_t i = 0; i < 5 * odd_shape.pixels(); ++i) {
    five.images.push_back(static_cast<std::uint8_t>(i * i % 251));
  }
  Batch batch;
  gather(five, std::vector<std::uint32_t>{0, 1, 2, 3, 4}, batch);
  double loss = 0;
  for (std::size_t e = 0; e < 5; ++e) {
    const auto image = std::span(batch.images).subspan(e * odd_shape.pixels());
    loss += PlainNetwork(parameters).loss(image, batch.labels[e]) / 5;
  }
  std::vector<float> gradient(network.size());
  EXPECT_NEAR(network.loss_and_gradient(parameters, batch, gradient), loss, 1e-4);
  EXPECT_NEAR(network.evaluate(parameters, five).loss, loss, 1e-4);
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
