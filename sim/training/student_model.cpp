#include "sim/training/student_model.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <fmt/format.h>

namespace moshpit::sim {
namespace {

constexpr std::size_t input_count = 31;
constexpr float label_noise = 0.5F;
constexpr float student_lr = 0.003F;

using StudentInput = std::array<float, input_count>;
using Activations = std::vector<float>;

std::size_t units_of(const std::vector<float>& weights) {
  return weights.size() / (input_count + 1);
}

std::vector<float> random_network(Random random, std::size_t unit_count) {
  const std::size_t output_layer = input_count * unit_count;
  const auto narrowing = static_cast<float>(3 * std::sqrt(static_cast<double>(unit_count) / 512));
  std::vector<float> weights(output_layer + unit_count);
  for (float& weight : weights)
    weight = static_cast<float>(random.normal() / std::sqrt(input_count));
  for (float& weight : std::span(weights).subspan(output_layer)) weight /= narrowing;
  return weights;
}

StudentInput random_input(Random& random) {
  StudentInput input{};
  for (float& value : input) value = static_cast<float>(random.normal());
  return input;
}

float output_of(const std::vector<float>& weights, const StudentInput& input, Activations& units) {
  const std::size_t unit_count = units.size();
  const std::size_t output_layer = input_count * unit_count;
  float output = 0;
  for (std::size_t unit = 0; unit < unit_count; ++unit) {
    float sum = 0;
    for (std::size_t i = 0; i < input_count; ++i) sum += weights[unit * input_count + i] * input[i];
    units[unit] = std::max(sum, 0.0F);
    output += weights[output_layer + unit] * units[unit];
  }
  return output;
}

}  // namespace

StudentModel::StudentModel(std::uint64_t task, Random data, std::size_t units)
    : data_(data),
      teacher_(random_network(Random(2 * task), units)),
      parameters_(random_network(Random(2 * task + 1), units)),
      gradients_(parameters_.size()),
      moments_(2 * parameters_.size()) {}

TrainedModel StudentModel::trained() {
  TrainedModel model{parameters_, gradients_, {}, moments_, [this] { step(); }};
  model.layout = fmt::format("parameter hidden [{0},{1}] real\nparameter output [{0}] real",
                             units_of(parameters_), input_count);
  return model;
}

void StudentModel::compute_gradients() {
  std::ranges::fill(gradients_, 0.0F);
  const std::size_t unit_count = units_of(parameters_);
  const std::size_t output_layer = input_count * unit_count;
  Activations units(unit_count);
  for (int sample = 0; sample < batch_size; ++sample) {
    const StudentInput input = random_input(data_);
    const float noise = label_noise * static_cast<float>(data_.normal());
    const float label = output_of(teacher_, input, units) + noise;
    const float error = (output_of(parameters_, input, units) - label) / batch_size;
    for (std::size_t unit = 0; unit < unit_count; ++unit) {
      if (units[unit] == 0) continue;
      gradients_[output_layer + unit] += error * units[unit];
      const float back = error * parameters_[output_layer + unit];
      for (std::size_t i = 0; i < input_count; ++i)
        gradients_[unit * input_count + i] += back * input[i];
    }
  }
}

// Without bias correction, which these betas hardly need.
void StudentModel::step() {
  for (std::size_t i = 0; i < parameters_.size(); ++i) {
    float& first = moments_[i];
    float& second = moments_[parameters_.size() + i];
    first += 0.1F * (gradients_[i] - first);
    second += 0.05F * (gradients_[i] * gradients_[i] - second);
    parameters_[i] -= lr_factor_ * student_lr * first / (std::sqrt(second) + 1e-8F);
  }
}

double StudentModel::validation_loss(const std::vector<float>& weights) const {
  constexpr int samples = 256;
  Random random(0);
  Activations units(units_of(weights));
  double sum = 0;
  for (int sample = 0; sample < samples; ++sample) {
    const StudentInput input = random_input(random);
    const double error = output_of(weights, input, units) - output_of(teacher_, input, units);
    sum += error * error;
  }
  return sum / samples;
}

}  // namespace moshpit::sim
