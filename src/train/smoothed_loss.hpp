// SmoothedLoss: a peer's loss over the run's latest steps, as a checkpoint records it. Pure.
//
// The checkpoints of all peers are compared with each other. Over a fixed number of its own
// batches, a slow machine would report an older and higher loss, which looks like divergence.
// So would a rare hard batch, so each batch counts with the least loss of the latest three.
#pragma once

#include <algorithm>
#include <array>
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
    if (batches_ == 0) latest_.fill(loss);
    latest_[batches_++ % latest_.size()] = loss;
    steps_ = std::min(steps_ + steps, window);
    const double weight = static_cast<double>(steps) / static_cast<double>(steps_);
    loss_ += (std::ranges::min(latest_) - loss_) * weight;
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
  std::array<double, 3> latest_{};
  double loss_ = 0;
};

}  // namespace moshpit
