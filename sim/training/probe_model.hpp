// ProbeModel: a model whose parameters show what training did to them. One counts the samples that
// the model has learnt from, one is moved only by bad updates, and the others learn a noisy target
// that differs from peer to peer.
//
// The counter and the canary have int4 blocks of their own, so that the rounding of larger values
// does not hide them. Parameters without a role stay zero.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <vector>

#include "base/random.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit::sim {

class ProbeModel {
 public:
  // Of int4. Two or three fragments of six blocks begin at a block.
  static constexpr std::size_t block = 64;
  using Parameters = std::array<float, 6 * block>;
  static constexpr std::size_t counter = 0;
  // It moves as the counter does, but shares its tensor with the trickle. One bit can hold it back
  // for a period, which in the counter would look like lost work.
  static constexpr std::size_t stream = 1;
  // It moves by a sixteenth of what the stream does. int4 rounds that to zero, so only error
  // feedback can send it. Without a codec the ratio stays exact, because it is a power of two.
  static constexpr std::size_t trickle = 2;
  static constexpr float trickle_ratio = 1.0F / 16;
  // One bit sends only the larger value of a tensor of two, so in auto mode a half will do.
  static constexpr float trickle_ratio_in(TrainingMode mode) {
    return mode == TrainingMode::automatic ? 0.5F : trickle_ratio;
  }
  static constexpr std::size_t canary = block;
  static constexpr std::array learnt{2 * block, 2 * block + 1, 3 * block,
                                     4 * block, 4 * block + 1, 4 * block + 2};

  // Rounding errors spread within a tensor, so each role is a tensor of its own.
  static constexpr const char* layout =
      "parameter counter [1] real\nparameter stream [2] real\n"
      "parameter a [61] real\nparameter canary [1] real\n"
      "parameter b [63] real\nparameter learnt1 [2] real\nparameter c [62] real\n"
      "parameter learnt2 [1] real\nparameter d [63] real\nparameter learnt3 [3] real\n"
      "parameter e [125] real";

  // In batches. The counter moves so little that it does not show in the norm of an update.
  static double counted(const Parameters& parameters) { return parameters[counter] / count_unit; }
  // How many batches the trickle is behind its share of the stream.
  static double unsent(const Parameters& parameters, float ratio) {
    return (double{ratio * parameters[stream]} - parameters[trickle]) / count_unit;
  }

  // With padding, all roles lie in the first fragment, and each fragment has several chunks.
  static constexpr std::size_t padding = 8192 - Parameters().size();

  explicit ProbeModel(Random random, bool is_padded = false)
      : random_(random),
        parameters_(targets_.size() + (is_padded ? padding : 0)),
        gradients_(parameters_) {
    for (const std::size_t i : learnt) targets_[i] = static_cast<float>(random_.normal());
  }

  TrainedModel trained() {
    return {parameters_, gradients_, statistics_, moment_, [this] { step(); }};
  }

  // The optimizer step that takes these gradients adds `batches` to the counter.
  void compute_gradients(double batches, float ratio = trickle_ratio) {
    gradients_[counter] = static_cast<float>(-batches * count_unit / learning_rate);
    gradients_[stream] = gradients_[counter];
    gradients_[trickle] = ratio * gradients_[stream];
    gradients_[canary] = 0;
    for (const std::size_t i : learnt) {
      gradients_[i] = parameters_[i] - targets_[i] + static_cast<float>(random_.normal());
    }
  }

  void spoil_gradients(float value) { gradients_[canary] = value; }
  void forget() {
    std::ranges::fill(parameters_, 0.0F);
    moment_ = {};
  }
  void break_optimizer() { is_broken_ = true; }

  bool has_optimizer_state() const { return moment_[0] != 0; }
  Parameters parameters() const {
    Parameters roles{};
    std::copy_n(parameters_.begin(), roles.size(), roles.begin());
    return roles;
  }

 private:
  static constexpr double count_unit = 1e-5;
  static constexpr float learning_rate = 0.05F;

  void step() {
    moment_[0] = 1;
    for (std::size_t i = 0; i < targets_.size(); ++i) {
      parameters_[i] -= learning_rate * gradients_[i];
    }
    if (is_broken_) parameters_[canary] += 1000 * learning_rate;
  }

  Random random_;
  Parameters targets_{};
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  std::array<float, 1> statistics_{1};
  std::array<float, 1> moment_{};
  bool is_broken_ = false;
};

}  // namespace moshpit::sim
