// Buffers: the model's running statistics, and the latest copy of them that was finite. A NaN batch
// reaches them in its forward pass, before its gradients can be dropped. Pure.
#pragma once

#include <algorithm>
#include <cmath>
#include <span>
#include <vector>

#include "codec/finite.hpp"

namespace moshpit {

class Buffers {
 public:
  explicit Buffers(std::span<float> values) : values_(values), finite_(values.size()) { note(); }

  // Remembers the values if they are finite.
  void note() {
    if (all_finite(values_)) std::ranges::copy(values_, finite_.begin());
  }

  // Replaces each value that is not finite by the remembered one. False if there was none.
  bool repair() {
    if (all_finite(values_)) return false;
    for (std::size_t i = 0; i < values_.size(); ++i) {
      if (!std::isfinite(values_[i])) values_[i] = finite_[i];
    }
    return true;
  }

  std::span<const float> remembered() const { return finite_; }

 private:
  std::span<float> values_;
  std::vector<float> finite_;
};

}  // namespace moshpit
