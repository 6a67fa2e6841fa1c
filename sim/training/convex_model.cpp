#include "sim/training/convex_model.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <fmt/format.h>
#include <utility>

namespace moshpit::sim {
namespace {

// Idle parameters give each fragment several chunks, so that no single frame takes seconds.
constexpr std::size_t padded_size = 8192;

}  // namespace

ConvexProblem ConvexProblem::draw(Random& random) {
  constexpr std::array largest_scales{1.0, 3.0, 10.0, 30.0};
  constexpr std::array noises{0.0, 0.3, 1.0};
  ConvexProblem problem;
  problem.optimizer = static_cast<Optimizer>(random.below(4));
  const double largest = largest_scales.at(random.below(largest_scales.size()));
  const double share_of_large = random.chance(0.5) ? 0.05 : 0.5;
  for (double& scale : problem.scales) {
    if (random.chance(share_of_large)) scale = 1 + (largest - 1) * random.unit();
  }
  problem.label_noise = noises.at(random.below(noises.size()));
  problem.seed = random.next();
  problem.steps = problem.seed % 4 == 0 ? 1200 : 400;
  return problem;
}

std::string ConvexProblem::text() const {
  constexpr std::array names{"SGD", "SGD with momentum", "Adam", "signs with momentum"};
  return fmt::format("{} at {:.3g}, scales up to {:.1f}, label noise {}",
                     names.at(static_cast<std::size_t>(optimizer)), lr, std::ranges::max(scales),
                     label_noise);
}

ConvexModel::ConvexModel(ConvexProblem problem, Random data)
    : problem_(std::move(problem)),
      data_(data),
      truth_(ConvexProblem::inputs * ConvexProblem::outputs),
      parameters_(padded_size),
      gradients_(padded_size),
      moments_(2 * truth_.size()),
      summary_(2 * truth_.size(), 1) {
  Random random(problem_.seed);
  for (std::size_t i = 0; i < truth_.size(); ++i) {
    truth_[i] = static_cast<float>(random.normal() / problem_.scales[i % ConvexProblem::inputs]);
  }
}

TrainedModel ConvexModel::trained() {
  TrainedModel model{parameters_, gradients_, {}, moments_, [this] { step(); }};
  if (problem_.optimizer == ConvexProblem::Optimizer::adam) {
    model.second_moments = {summary_, [] {}, [this] { ++moments_written_; }};
  }
  return model;
}

void ConvexModel::compute_gradients() {
  std::ranges::fill(gradients_, 0.0F);
  std::array<double, ConvexProblem::inputs> input{};
  for (int sample = 0; sample < batch_size; ++sample) {
    for (std::size_t i = 0; i < input.size(); ++i) input[i] = problem_.scales[i] * data_.normal();
    for (std::size_t row = 0; row < truth_.size(); row += input.size()) {
      double error = problem_.label_noise * data_.normal();
      for (std::size_t i = 0; i < input.size(); ++i) {
        error += (parameters_[row + i] - truth_[row + i]) * input[i];
      }
      for (std::size_t i = 0; i < input.size(); ++i) {
        gradients_[row + i] += static_cast<float>(error * input[i] / batch_size);
      }
    }
  }
}

void ConvexModel::step() {
  using enum ConvexProblem::Optimizer;
  first_weight_ += 0.1 * (1 - first_weight_);
  second_weight_ += 0.05 * (1 - second_weight_);
  for (std::size_t i = 0; i < truth_.size(); ++i) {
    float& first = moments_[i];
    float& second = moments_[truth_.size() + i];
    first += 0.1F * (gradients_[i] - first);
    second += 0.05F * (gradients_[i] * gradients_[i] - second);
    double direction = problem_.optimizer == sgd ? gradients_[i] : first;
    if (problem_.optimizer == sign) direction = std::copysign(1.0, direction);
    if (problem_.optimizer == adam) {
      direction /= first_weight_ * (std::sqrt(second / second_weight_) + 1e-8);
    }
    parameters_[i] -= static_cast<float>(problem_.lr * direction);
  }
}

double ConvexModel::validation_loss(const std::vector<float>& weights) const {
  double loss = 0;
  double at_first = 0;
  for (std::size_t i = 0; i < truth_.size(); ++i) {
    const double scale = problem_.scales[i % ConvexProblem::inputs];
    const double error = scale * (weights[i] - truth_[i]);
    loss += error * error;
    at_first += scale * truth_[i] * scale * truth_[i];
  }
  return loss / at_first;
}

}  // namespace moshpit::sim
