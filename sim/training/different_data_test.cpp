// Peers with different data, in simulated runs of auto mode.
#include <array>
#include <cmath>
#include <gtest/gtest.h>
#include <numeric>

#include "base/norms.hpp"
#include "sim/training/auto_fleet.hpp"

namespace moshpit::sim {
namespace {

struct ClassData {
  float spread = 0.5F;  // of the classes' centres, beside noise of 1
  // How many of the classes a peer has at a step.
  std::function<std::size_t(std::size_t peer, int step)> classes;
  bool is_adaptive = false;  // trains with second moments, and not with plain SGD
};

// Softmax regression, on one batch of each of some peers. All inputs have a common part,
// as images do, so a peer without a class unlearns it quickly.
class ClassifierModel final : public FleetModel {
 public:
  ClassifierModel(ClassData data, std::vector<std::size_t> peers, Random random)
      : data_(std::move(data)), peers_(std::move(peers)), random_(random) {
    Random fixed(1);
    for (float& value : centres_) value = 1 + data_.spread * static_cast<float>(fixed.normal());
    for (float& weight : weights_) weight = 0.1F * static_cast<float>(fixed.normal());
  }

  TrainedModel trained() override {
    TrainedModel model{weights_, gradients_, {}, {}, [this] { step(); }};
    if (data_.is_adaptive) model.second_moments = {moments_, [] {}, [] {}};
    return model;
  }
  void compute_gradients() override {
    std::ranges::fill(gradients_, 0.0F);
    const std::size_t samples = 16 * peers_.size();
    for (std::size_t sample = 0; sample < samples; ++sample) {
      const std::size_t label =
          random_.below(data_.classes(peers_[sample % peers_.size()], steps_));
      const Input input = draw(label, random_);
      auto errors = chances(weights_, input);
      errors[label] -= 1;
      for (std::size_t i = 0; i < centres_.size(); ++i)
        gradients_[i] += errors[i / inputs] * input[i % inputs] / static_cast<float>(samples);
    }
    ++steps_;
  }
  // Ends at step 0.
  void pretrain(int steps) {
    steps_ = -steps;
    train(steps);
  }
  void train(int steps) {
    for (int i = 0; i < steps; ++i) {
      compute_gradients();
      step();
    }
  }
  void draw_with(Random random) { random_ = random; }

  const std::vector<float>& parameters() const override { return weights_; }
  using FleetModel::validation_loss;
  double validation_loss(const std::vector<float>& weights) const override {
    constexpr std::size_t samples = 2000;
    Random random(2);
    double loss = 0;
    for (std::size_t i = 0; i < samples; ++i)
      loss -= std::log(chances(weights, draw(i % labels, random))[i % labels]) / samples;
    return loss;
  }

 private:
  static constexpr std::size_t inputs = 64;
  static constexpr std::size_t labels = 10;
  using Input = std::array<float, inputs>;

  Input draw(std::size_t label, Random& random) const {
    Input input{};
    for (std::size_t i = 0; i < inputs; ++i)
      input[i] = centres_[label * inputs + i] + static_cast<float>(random.normal());
    return input;
  }
  static std::array<float, labels> chances(std::span<const float> weights, const Input& input) {
    std::array<float, labels> all{};
    for (std::size_t i = 0; i < labels; ++i)
      all[i] = std::exp(std::inner_product(input.begin(), input.end(), &weights[i * inputs], 0.0F));
    const float sum = std::accumulate(all.begin(), all.end(), 0.0F);
    for (float& one : all) one /= sum;
    return all;
  }
  void step() {
    for (std::size_t row = 0; row < labels; ++row) {
      const auto slope = std::span(gradients_).subspan(row * inputs, inputs);
      const float square = std::inner_product(slope.begin(), slope.end(), slope.begin(), 0.0F);
      moments_[row] += (square - moments_[row]) / static_cast<float>(std::clamp(steps_, 1, 100));
      const float lr = data_.is_adaptive ? 0.05F / std::sqrt(moments_[row]) : 0.05F;
      for (std::size_t i = 0; i < inputs; ++i) weights_[row * inputs + i] -= lr * slope[i];
    }
  }

  ClassData data_;
  std::vector<std::size_t> peers_;
  Random random_;
  int steps_ = 0;
  std::array<float, labels * inputs> centres_{};
  std::array<float, labels> moments_{};
  std::vector<float> weights_ = std::vector<float>(8192);  // the idle ones fill several chunks
  std::vector<float> gradients_ = weights_;
};

FleetOptions fleet_on(const ClassData& data, std::uint64_t seed, int pretraining = 0) {
  FleetOptions options{.steps = 400, .seed = seed, .network = slow_links()};
  options.network.bulk_weight = 5e3;
  options.model = [=, peer = std::size_t{0}](Random random) mutable {
    auto model = std::make_unique<ClassifierModel>(data, std::vector{peer++}, Random(3));
    model->pretrain(pretraining);
    model->draw_with(random);
    return model;
  };
  return options;
}

double loss_of_one_process(const ClassData& data, int pretraining = 0) {
  ClassifierModel model(data, {0, 1, 2, 3}, Random(3));
  model.pretrain(pretraining);
  model.train(400);
  return model.validation_loss();
}

ClassData three_narrow_peers() {
  return {0.3F, [](std::size_t peer, int) { return peer == 0 ? 10U : 2U; }};
}

TEST(DifferentData, PeersWithFewClassesDoNotOutvoteTheOneWithAll) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    AutoFleet fleet(fleet_on(three_narrow_peers(), seed));
    ASSERT_TRUE(fleet.finish());
    EXPECT_LT(fleet.model(0).validation_loss() / loss_of_one_process(three_narrow_peers()), 0.8)
        << seed;
  }
}

TEST(DifferentData, NorDoTheyWithSecondMoments) {
  ClassData data = three_narrow_peers();
  data.is_adaptive = true;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    AutoFleet fleet(fleet_on(data, seed));
    ASSERT_TRUE(fleet.finish());
    EXPECT_LT(fleet.model(0).validation_loss() / loss_of_one_process(data), 1.1) << seed;
  }
}

TEST(DifferentData, TheCorrectionOutlivesAPeer) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    AutoFleet fleet(fleet_on(three_narrow_peers(), seed));
    fleet.run_for(200 * FleetOptions::local_step);
    fleet.replace(3);
    ASSERT_TRUE(fleet.finish());
    EXPECT_LT(fleet.model(0).validation_loss() / loss_of_one_process(three_narrow_peers()), 1.0)
        << seed;
  }
}

TEST(DifferentData, NewClassesAtOnePeerAreLearnt) {
  const ClassData data{
      1.5F, [](std::size_t peer, int step) { return peer == 0 && step > 80 ? 10U : 5U; }};
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    AutoFleet fleet(fleet_on(data, seed, 1000));
    ASSERT_TRUE(fleet.finish());
    EXPECT_EQ(fleet.peer(0).auto_training().mishaps().dropped, 0U) << seed;
    EXPECT_LT(fleet.model(0).validation_loss() - loss_of_one_process(data, 1000), 0.4) << seed;
  }
}

// Gradient descent on the squared distance from a target.
class TargetModel final : public FleetModel {
 public:
  // All targets have the same middle, whose values have a size of 1.
  explicit TargetModel(float offset) {
    Random fixed(1);
    for (std::size_t i = 0; i < middle_.size(); ++i) {
      middle_[i] = static_cast<float>(fixed.normal());
      target_[i] = middle_[i] + offset * static_cast<float>(fixed.normal());
    }
  }

  TrainedModel trained() override {
    return {weights_, gradients_, {}, {}, [this] {
              for (std::size_t i = 0; i < weights_.size(); ++i)
                weights_[i] -= 0.05F * gradients_[i];
            }};
  }
  void compute_gradients() override {
    std::ranges::transform(weights_, target_, gradients_.begin(), std::minus());
  }
  const std::vector<float>& parameters() const override { return weights_; }
  using FleetModel::validation_loss;
  double validation_loss(const std::vector<float>& weights) const override {
    return distance_between(weights, middle_) / norm_of(middle_);
  }

 private:
  std::vector<float> weights_ = std::vector<float>(16384);
  std::vector<float> gradients_ = weights_;
  std::vector<float> middle_ = weights_;
  std::vector<float> target_ = weights_;
};

// The run has about seven periods, so the means are still long at its end. A lone peer ends at 0.1.
TEST(DifferentData, AShortRunDoesNotTakeRoundingErrorsForDrift) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    FleetOptions options{.speeds = {1, 0.6}, .steps = 200, .seed = seed, .network = slow_links()};
    options.network.bulk_weight = 18e3;
    options.model = [offset = 0.1F](Random) mutable {
      return std::make_unique<TargetModel>(offset = -offset);
    };
    AutoFleet fleet(options);
    ASSERT_TRUE(fleet.finish());
    EXPECT_LT(fleet.model(0).validation_loss(), 0.06) << seed;
  }
}

// Unless other optimizer settings explain its large updates better.
TEST(DifferentData, AFollowerWithNewClassesIsNoOutlier) {
  const ClassData data{
      1.5F, [](std::size_t peer, int step) { return peer == 3 && step > 120 ? 10U : 5U; }};
  FleetOptions options = fleet_on(data, 1, 1000);
  options.network = slow_links();
  options.speed_of_last_link = 0.03;
  options.steps = 800;
  const auto time_of_drop = [&](const char* settings, Time deadline) {
    AutoFleet fleet(options);
    for (std::size_t i = 0; i < 4; ++i)
      fleet.peer(i).participant().note_optimizer_settings(i == 3 ? settings : "usual");
    fleet.run_for(115 * FleetOptions::local_step);
    EXPECT_TRUE(fleet.peer(3).shared().is_outside());
    const auto is_dropped = [&] { return fleet.peer(3).auto_training().mishaps().dropped > 0; };
    return fleet.world().run_until(is_dropped, deadline) ? fleet.world().now() : Time::max();
  };
  const Time dropped = time_of_drop("other", Time{} + 800 * FleetOptions::local_step);
  ASSERT_NE(dropped, Time::max());
  EXPECT_EQ(time_of_drop("usual", dropped + 50 * FleetOptions::local_step), Time::max());
}

}  // namespace
}  // namespace moshpit::sim
