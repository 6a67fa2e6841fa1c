// CoreWaits: what it costs the training thread to wait for a core. A step that a GPU or a loader
// would have held up anyway loses nothing by that, so the cost is the slope of the steps' lengths
// over their waits. Pure.
#pragma once

#include <algorithm>

namespace moshpit {

class CoreWaits {
 public:
  // In seconds, of one local step without the passes. Returns the time that it has lost.
  double add(double length, double waited) {
    weight_ = std::max(least_weight, weight_ / (1 + weight_));
    const double more_length = length - length_;
    const double more_waited = waited - waited_;
    length_ += weight_ * more_length;
    waited_ += weight_ * more_waited;
    covariance_ = (1 - weight_) * (covariance_ + weight_ * more_length * more_waited);
    variance_ = (1 - weight_) * (variance_ + weight_ * more_waited * more_waited);
    return variance_ > 0 ? waited * std::clamp(covariance_ / variance_, 0.0, 1.0) : 0;
  }

 private:
  static constexpr double least_weight = 1.0 / 64;  // the means cover several periods

  double weight_ = 1e9;  // of the latest step; the first one has all of it
  double length_ = 0;
  double waited_ = 0;
  double covariance_ = 0;
  double variance_ = 0;
};

}  // namespace moshpit
