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

// Samples are computed so many at a time, as rows of matrices.
constexpr std::size_t tile = 16;
template <std::size_t columns>
using Tile = std::array<float, tile * columns>;

// out += left * right. `left` has these strides, so that it can be read transposed.
template <std::size_t rows, std::size_t inner, std::size_t columns>
void add_product(const float* left, std::size_t of_row, std::size_t of_inner, const float* right,
                 float* out) {
  static_assert(rows % 4 == 0 && columns % 16 == 0);
  for (std::size_t row = 0; row < rows; row += 4) {
    for (std::size_t column = 0; column < columns; column += 16) {
      EightFloats sums[8]{};  // NOLINT(*-avoid-c-arrays): std::array drops the vector attribute
      for (std::size_t k = 0; k < inner; ++k) {
#pragma GCC unroll 8
        for (std::size_t i = 0; i < 8; ++i) {
          sums[i] += left[(row + i / 2) * of_row + k * of_inner] *
                     *eight_at(right + k * columns + column + i % 2 * 8);
        }
      }
#pragma GCC unroll 8
      for (std::size_t i = 0; i < 8; ++i)
        *eight_at(out + (row + i / 2) * columns + column + i % 2 * 8) += sums[i];
    }
  }
}

// A matrix without bias that begins at `first` in the weights, with one row for each input.
template <std::size_t first, std::size_t inputs, std::size_t outputs>
struct Layer {
  using In = Tile<inputs>;
  using Out = Tile<outputs>;
  static constexpr MomentSummary::Matrix matrix{first, inputs, outputs};
  static constexpr std::size_t end = first + inputs * outputs;

  static void initialize(std::vector<float>& weights, Random& random) {
    while (weights.size() < end)
      weights.push_back(static_cast<float>(random.normal() / std::sqrt(inputs)));
  }
  static Out forward(const float* weights, const In& in) {
    Out out{};
    add_product<tile, inputs, outputs>(in.data(), inputs, 1, weights + first, out.data());
    return out;
  }
  // Returns the error of the inputs. One of 0 has none, as after a ReLU.
  static In backward(const float* weights, const In& in, float* gradients, const Out& error) {
    add_product<inputs, tile, outputs>(in.data(), 1, inputs, error.data(), gradients + first);
    Out by_output{};
    for (std::size_t sample = 0; sample < tile; ++sample) {
      for (std::size_t i = 0; i < outputs; ++i)
        by_output[i * tile + sample] = error[sample * outputs + i];
    }
    In by_input{};
    add_product<inputs, outputs, tile>(weights + first, outputs, 1, by_output.data(),
                                       by_input.data());
    In back{};
    for (std::size_t sample = 0; sample < tile; ++sample) {
      for (std::size_t i = 0, at = sample * inputs; i < inputs; ++i, ++at)
        back[at] = static_cast<float>(in[at] != 0) * by_input[i * tile + sample];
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

// Returns the cross-entropy, and turns the logits into its gradient.
float cross_entropy(std::span<float> logits, std::uint8_t letter) {
  constexpr float negligible = -30;  // smaller chances would become denormal gradients
  const float largest = std::ranges::max(logits);
  const float own = logits[letter] - largest;
  float sum = 0;
  for (float& value : logits) sum += value = std::exp(std::max(value - largest, negligible));
  for (float& value : logits) value /= sum;
  logits[letter] -= 1;
  return std::log(sum) - own;
}

// Returns the sum of the samples' losses, and adds their gradients if they are wanted. A sample is
// the address of its letters. Requires: at most a tile of them.
float propagate(const float* weights, std::span<const std::uint8_t* const> samples,
                float* gradients) {
  return with_wide_vectors([=] {
    const auto embedding = [=](std::size_t i) { return samples[i / context][i % context] * width; };
    First::In input{};
    for (std::size_t i = 0; i < samples.size() * context; ++i)
      std::copy_n(weights + embedding(i), width, &input[i * width]);
    const auto one = relu(First::forward(weights, input));
    const auto two = relu(Second::forward(weights, one));
    Last::Out error = Last::forward(weights, two);
    float loss = 0;
    for (std::size_t i = 0; i < samples.size(); ++i)
      loss += cross_entropy({&error[i * symbols], symbols}, samples[i][context]);
    if (gradients == nullptr) return loss;
    const auto of_two = Last::backward(weights, two, gradients, error);
    const auto of_one = Second::backward(weights, one, gradients, of_two);
    const auto of_input = First::backward(weights, input, gradients, of_one);
    for (std::size_t i = 0; i < samples.size() * context; ++i) {
      for (std::size_t j = 0; j < width; ++j)
        gradients[embedding(i) + j] += of_input[i * width + j];
    }
    return loss;
  });
}

double propagate_all(const float* weights, std::span<const std::uint8_t* const> samples,
                     float* gradients) {
  double loss = 0;
  for (std::size_t i = 0; i < samples.size(); i += tile)
    loss += propagate(weights, samples.subspan(i, std::min(tile, samples.size() - i)), gradients);
  return loss;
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
      second_moments_(Last::end),
      summary_({{0, symbols, width}, First::matrix, Second::matrix, Last::matrix}) {
  Random random(task.seed);
  for (float& weight : weights_) weight = static_cast<float>(random.normal());
  First::initialize(weights_, random);
  Second::initialize(weights_, random);
  Last::initialize(weights_, random);
}

void LetterModel::step(std::uint64_t position) {
  constexpr std::size_t block = LetterTask::least_symbols;
  std::vector<const std::uint8_t*> samples(task_.batch);
  for (const std::uint8_t*& sample : samples) {
    const std::size_t first = block * data_.below(task_.text.size() / block) + held_out;
    sample = &task_.text[first + data_.below(block - held_out - context)];
  }
  std::vector<float> sums(weights_.size());  // Adam needs no mean
  propagate_all(weights_.data(), samples, sums.data());
  const double done = static_cast<double>(position + 1) / static_cast<double>(task_.steps);
  const double lr =
      task_.lr * std::min(done / 0.04, 0.55 + 0.45 * std::cos(std::numbers::pi * done));
  ++steps_;
  const auto rate = static_cast<float>(lr * std::sqrt(correction()) / (1 - std::pow(0.9, steps_)));
  with_wide_vectors([&] {
    for (std::size_t i = 0; i < sums.size(); ++i) {
      const float gradient = sums[i] + 1e-15F;  // the moments of dead units would become denormal
      first_moments_[i] += 0.1F * (gradient - first_moments_[i]);
      second_moments_[i] += 0.01F * (gradient * gradient - second_moments_[i]);
      weights_[i] -= rate * first_moments_[i] / (std::sqrt(second_moments_[i]) + 1e-7F);
    }
  });
}

double LetterModel::correction() const { return 1 - std::pow(0.99, std::max(1.0, steps_)); }

void LetterModel::read_moments(std::span<float> summary) {
  summary_.read(second_moments_, correction(), summary);
}

// The mean lacks the gradients since the read, but the first moments have them. So the second ones
// fall only as far as the steps stay within a few learning rates.
void LetterModel::write_moments(std::span<const float> mean) {
  constexpr double longest_step = 4;
  steps_ = std::max(1.0, steps_);
  const std::vector<float> before = second_moments_;
  summary_.write(mean, correction(), second_moments_);
  const auto scale =
      static_cast<float>(correction() / std::pow(longest_step * (1 - std::pow(0.9, steps_)), 2));
  for (std::size_t i = 0; i < before.size(); ++i) {
    const float floor = std::min(before[i], scale * first_moments_[i] * first_moments_[i]);
    second_moments_[i] = std::max(second_moments_[i], floor);
  }
}

double LetterModel::validation_loss() const {
  std::vector<const std::uint8_t*> samples;
  for (std::size_t block = 0; block < task_.text.size() / LetterTask::least_symbols; ++block) {
    for (std::size_t i = 0; i < held_out - context; ++i)
      samples.push_back(&task_.text[block * LetterTask::least_symbols + i]);
  }
  return propagate_all(weights_.data(), samples, nullptr) / static_cast<double>(samples.size());
}

}  // namespace moshpit::sim
