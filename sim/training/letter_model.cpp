#include "sim/training/letter_model.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <numbers>

#include "base/wide_vectors.hpp"

namespace moshpit::sim {
namespace {

constexpr std::size_t symbols = 32;
constexpr std::size_t context = 6;
constexpr std::size_t width = 12;
constexpr std::size_t hidden = 96;
constexpr std::size_t held_out = LetterTask::least_symbols / 10;  // at the start of each such block

// A matrix without bias that begins at `first` in the weights, with one row for each input.
template <std::size_t first, std::size_t inputs, std::size_t outputs>
struct Layer {
  using In = std::array<float, inputs>;
  using Out = std::array<float, outputs>;
  static constexpr std::size_t end = first + inputs * outputs;

  static void initialize(std::vector<float>& weights, Random& random) {
    while (weights.size() < end)
      weights.push_back(static_cast<float>(random.normal() / std::sqrt(inputs)));
  }
  static Out forward(const float* weights, const In& in) {
    Out out{};
    for (std::size_t i = 0; i < inputs; ++i) {
      if (in[i] == 0) continue;
      for (std::size_t j = 0; j < outputs; j += 8)
        *eight_at(&out[j]) += in[i] * *eight_at(weights + first + i * outputs + j);
    }
    return out;
  }
  // Returns the error of the inputs. One of 0 has none, as after a ReLU.
  static In backward(const float* weights, const In& in, float* gradients, const Out& error) {
    In back{};
    for (std::size_t i = 0; i < inputs; ++i) {
      if (in[i] == 0) continue;
      EightFloats sum{};
      for (std::size_t j = 0, at = first + i * outputs; j < outputs; j += 8, at += 8) {
        sum += *eight_at(&error[j]) * *eight_at(weights + at);
        *eight_at(gradients + at) += in[i] * *eight_at(&error[j]);
      }
      back[i] = sum_of_lanes(sum);
    }
    return back;
  }
};

using First = Layer<symbols * width, context * width, hidden>;
using Second = Layer<First::end, hidden, hidden>;
using Last = Layer<Second::end, hidden, symbols>;

Second::In relu(Second::In values) {
  for (float& value : values) value = std::max(value, 0.0F);
  return values;
}

// Returns the loss of one sample, and adds its gradients if they are wanted.
float propagate(const float* weights, const std::uint8_t* letters, float* gradients) {
  return with_wide_vectors([=] {
    const auto embedding = [=](std::size_t i) { return letters[i / width] * width + i % width; };
    First::In input{};
    for (std::size_t i = 0; i < input.size(); ++i) input[i] = weights[embedding(i)];
    const auto one = relu(First::forward(weights, input));
    const auto two = relu(Second::forward(weights, one));
    Last::Out error = Last::forward(weights, two);
    const float largest = std::ranges::max(error);
    float sum = 0;
    for (float& value : error) sum += value = std::exp(value - largest);
    for (float& value : error) value /= sum;
    const float loss = -std::log(error[letters[context]]);
    if (gradients == nullptr) return loss;
    error[letters[context]] -= 1;
    const auto of_two = Last::backward(weights, two, gradients, error);
    const auto of_one = Second::backward(weights, one, gradients, of_two);
    const auto of_input = First::backward(weights, input, gradients, of_one);
    for (std::size_t i = 0; i < input.size(); ++i) gradients[embedding(i)] += of_input[i];
    return loss;
  });
}

}  // namespace

std::vector<std::uint8_t> symbols_of(std::string_view text) {
  constexpr std::string_view known = "abcdefghijklmnopqrstuvwxyz ,.;'";
  std::vector<std::uint8_t> all;
  char before = ' ';
  for (const char one : text) {
    const auto byte = static_cast<unsigned char>(one);
    const char letter = std::isspace(byte) != 0 ? ' ' : static_cast<char>(std::tolower(byte));
    if (letter != ' ' || before != ' ')
      all.push_back(static_cast<std::uint8_t>(std::min(known.find(letter), known.size())));
    before = letter;
  }
  return all;
}

LetterModel::LetterModel(const LetterTask& task, Random data)
    : task_(task),
      data_(data),
      weights_(symbols * width),
      first_moments_(Last::end),
      second_moments_(Last::end) {
  Random random(task.seed);
  for (float& weight : weights_) weight = static_cast<float>(random.normal());
  First::initialize(weights_, random);
  Second::initialize(weights_, random);
  Last::initialize(weights_, random);
}

void LetterModel::step(std::uint64_t position) {
  constexpr std::size_t block = LetterTask::least_symbols;
  std::vector<float> sums(weights_.size());  // Adam needs no mean
  for (std::size_t sample = 0; sample < task_.batch; ++sample) {
    const std::size_t first = block * data_.below(task_.text.size() / block) + held_out;
    propagate(weights_.data(), &task_.text[first + data_.below(block - held_out - context)],
              sums.data());
  }
  const double done = static_cast<double>(position + 1) / static_cast<double>(task_.steps);
  const double lr =
      task_.lr * std::min(done / 0.04, 0.55 + 0.45 * std::cos(std::numbers::pi * done));
  ++steps_;
  const auto rate =
      static_cast<float>(lr * std::sqrt(1 - std::pow(0.99, steps_)) / (1 - std::pow(0.9, steps_)));
  for (std::size_t i = 0; i < sums.size(); ++i) {
    const float gradient = sums[i] + 1e-15F;  // the moments of dead units would become denormal
    first_moments_[i] += 0.1F * (gradient - first_moments_[i]);
    second_moments_[i] += 0.01F * (gradient * gradient - second_moments_[i]);
    weights_[i] -= rate * first_moments_[i] / (std::sqrt(second_moments_[i]) + 1e-7F);
  }
}

double LetterModel::validation_loss() const {
  const std::size_t blocks = task_.text.size() / LetterTask::least_symbols;
  double sum = 0;
  for (std::size_t block = 0; block < blocks; ++block) {
    for (std::size_t i = 0; i < held_out - context; ++i)
      sum +=
          propagate(weights_.data(), &task_.text[block * LetterTask::least_symbols + i], nullptr);
  }
  return sum / static_cast<double>(blocks * (held_out - context));
}

}  // namespace moshpit::sim
