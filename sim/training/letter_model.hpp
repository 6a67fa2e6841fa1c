// LetterModel: predicts a letter from the six before it, with an embedding, two hidden layers and
// 19,584 parameters. Large batches help it far, so it shows what many machines are worth.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/random.hpp"
#include "sim/training/moment_summary.hpp"

namespace moshpit::sim {

// Lower-case letters and some punctuation, with single spaces. Other bytes become one symbol.
std::vector<std::uint8_t> symbols_of(std::string_view text);

struct LetterTask {
  static constexpr std::size_t least_symbols = 10'000;

  std::span<const std::uint8_t> text;  // of which a tenth is held out
  std::uint64_t seed = 1;              // of the first weights
  std::uint64_t steps = 2000;          // of the schedule: a warm-up, then a cosine down to a tenth
  std::size_t batch = 16;
  double lr = 8e-3;
};

class LetterModel {
 public:
  LetterModel(const LetterTask& task, Random data);

  std::span<float> weights() { return weights_; }
  // Of Adam on a new batch, at this position of the schedule.
  void step(std::uint64_t position);
  // The cross-entropy on the held-out text.
  double validation_loss() const;
  // As TrainedModel::second_moments. Requires: room for 532 values.
  void read_moments(std::span<float> summary);
  void write_moments(std::span<const float> mean);

 private:
  double correction() const;  // of the second moments' bias

  LetterTask task_;
  Random data_;
  std::vector<float> weights_;
  std::vector<float> first_moments_;
  std::vector<float> second_moments_;
  MomentSummary summary_;
  double steps_ = 0;
};

}  // namespace moshpit::sim
