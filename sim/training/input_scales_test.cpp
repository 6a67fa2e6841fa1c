// Peers whose inputs have different scales, in simulated runs of auto mode.
#include <algorithm>
#include <array>
#include <cmath>
#include <gtest/gtest.h>
#include <numbers>
#include <numeric>

#include "sim/training/auto_fleet.hpp"
#include "sim/training/moment_summary.hpp"

namespace moshpit::sim {
namespace {

constexpr int steps_of_the_run = 400;

enum class Method : std::uint8_t { sgd, adam };

// A linear regression on one batch of each of some peers. At each peer, another quarter of the
// inputs is five times as large as the rest.
class ScaledRegression final : public FleetModel {
 public:
  ScaledRegression(Method method, std::vector<std::size_t> peers, Random random)
      : method_(method), peers_(std::move(peers)), random_(random) {
    Random fixed(1);
    for (float& slope : slopes_) slope = static_cast<float>(fixed.normal() / std::sqrt(inputs));
  }

  TrainedModel trained() override {
    TrainedModel model{weights_, gradients_, {}, {}, [this] { step(); }};
    if (method_ == Method::sgd) return model;
    model.second_moments = {summary_,
                            [this] { shared_.read(second_, correction(), summary_); },
                            [this] { shared_.write(summary_, correction(), second_); },
                            {{0, size, 0, outputs, inputs}, {0, size, outputs, inputs, 1}}};
    return model;
  }
  void compute_gradients() override {
    std::ranges::fill(gradients_, 0.0F);
    const std::size_t samples = 32 * peers_.size();
    for (std::size_t sample = 0; sample < samples; ++sample) {
      std::array<float, inputs> input{};
      for (std::size_t i = 0; i < inputs; ++i)
        input[i] = noise(i % 4 == peers_[sample % peers_.size()] ? 2 : 0.4);
      for (std::size_t first = 0; first < size; first += inputs) {
        float error = noise(0.3);
        for (std::size_t i = 0; i < inputs; ++i)
          error += (weights_[first + i] - slopes_[first + i]) * input[i];
        error *= 2 / static_cast<float>(outputs * samples);
        for (std::size_t i = 0; i < inputs; ++i) gradients_[first + i] += error * input[i];
      }
    }
  }
  double loss_after_training() {
    while (steps_ < steps_of_the_run) {
      compute_gradients();
      step();
    }
    return validation_loss();
  }

  const std::vector<float>& parameters() const override { return weights_; }
  using FleetModel::validation_loss;
  double validation_loss(const std::vector<float>& weights) const override {
    return std::inner_product(
        slopes_.begin(), slopes_.end(), weights.begin(), 0.0, std::plus(),
        [](double slope, double weight) { return (slope - weight) * (slope - weight); });
  }

 private:
  static constexpr std::size_t inputs = 192;
  static constexpr std::size_t outputs = 24;
  static constexpr std::size_t size = inputs * outputs;

  float noise(double deviation) {
    return static_cast<float>(deviation * std::sqrt(12) * (random_.unit() - 0.5));
  }
  double correction() const { return 1 - std::pow(0.95, std::max(1, steps_)); }
  void step() {
    const double done = std::min(1.0, static_cast<double>(++steps_) / steps_of_the_run);
    const double schedule = std::min(done / 0.04, 0.55 + 0.45 * std::cos(std::numbers::pi * done));
    const double of_adam = 3e-3 * std::sqrt(correction()) / (1 - std::pow(0.9, steps_));
    const auto rate = static_cast<float>(schedule * (method_ == Method::adam ? of_adam : 0.3));
    for (std::size_t i = 0; i < size; ++i) {
      first_[i] += 0.1F * (gradients_[i] - first_[i]);
      second_[i] += 0.05F * (gradients_[i] * gradients_[i] - second_[i]);
      weights_[i] -= rate * first_[i] / (method_ == Method::adam ? std::sqrt(second_[i]) : 1);
    }
  }

  Method method_;
  std::vector<std::size_t> peers_;
  Random random_;
  int steps_ = 0;
  std::vector<float> slopes_ = std::vector<float>(size);
  std::vector<float> first_ = slopes_;
  std::vector<float> second_ = slopes_;
  std::vector<float> summary_ = std::vector<float>(outputs + inputs);
  MomentSummary shared_{{{0, outputs, inputs}}};
  std::vector<float> weights_ = std::vector<float>(32768);  // the idle ones fill several chunks
  std::vector<float> gradients_ = weights_;
};

// The median over three seeds. 0 is one machine, and 1 is one process with all batches.
double share_of_the_gain_on_thin_links(Method method) {
  const double alone = ScaledRegression(method, {0}, Random(1)).loss_after_training();
  const double together = ScaledRegression(method, {0, 1, 2, 3}, Random(1)).loss_after_training();
  std::vector<double> shares;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    FleetOptions options{.steps = steps_of_the_run, .seed = seed, .network = slow_links()};
    options.network.bulk_weight = 5500;
    options.model = [=, peer = std::size_t{0}](Random random) mutable {
      return std::make_unique<ScaledRegression>(method, std::vector{peer++}, random);
    };
    AutoFleet fleet(options);
    fleet.run_for(200 * FleetOptions::local_step);
    EXPECT_NEAR(fleet.peer(0).auto_training().cadence().value().period_in_steps(), 32, 3);
    EXPECT_TRUE(fleet.finish());
    const double loss = fleet.model(0).validation_loss();
    shares.push_back(std::log(alone / loss) / std::log(alone / together));
  }
  std::ranges::sort(shares);
  return shares[1];
}

TEST(InputScales, SgdOnThinLinksGetsMostOfTheGain) {
  EXPECT_GT(share_of_the_gain_on_thin_links(Method::sgd), 0.7);
}

TEST(InputScales, SoDoesAdam) { EXPECT_GT(share_of_the_gain_on_thin_links(Method::adam), 0.7); }

}  // namespace
}  // namespace moshpit::sim
