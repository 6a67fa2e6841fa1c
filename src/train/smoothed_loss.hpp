// SmoothedLoss: a peer's loss over the run's latest steps, as a checkpoint records it. Pure.
//
// The checkpoints of all peers are compared with each other. Over a fixed number of its own
// batches, a slow machine would report an older and higher loss, which looks like divergence.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>

namespace moshpit {

class SmoothedLoss {
 public:
  // `position`: the run's optimizer steps.
  void add(double loss, std::uint64_t position) {
    if (!std::isfinite(loss)) return;
    const std::uint64_t steps =
        std::clamp<std::uint64_t>(position - std::min(position, position_), 1, most_steps_a_batch);
    position_ = position;
    ++batches_;
    steps_ = std::min(steps_ + steps, window);
    loss_ += (loss - loss_) * static_cast<double>(steps) / static_cast<double>(steps_);
  }

  std::optional<double> value() const {
    return batches_ >= window ? std::optional(loss_) : std::nullopt;
  }

 private:
  // So that no lucky batch becomes the best loss.
  static constexpr std::uint64_t window = 20;
  static constexpr std::uint64_t most_steps_a_batch = window / 4;

  std::uint64_t position_ = 0;
  std::uint64_t batches_ = 0;
  std::uint64_t steps_ = 0;
  double loss_ = 0;
};

}  // namespace moshpit
