// Running means over a fragment's turns, of numbers and of sketches. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <numeric>

#include "base/stride.hpp"

namespace moshpit {

inline double dot(const ChangeSketch& one, const ChangeSketch& other) {
  return std::inner_product(one.begin(), one.end(), other.begin(), 0.0, std::plus(),
                            [](double first, double second) { return first * second; });
}

// It covers about so many turns, but at least five.
class TurnMean {
 public:
  double add(double value, double turns = 0) {
    count_ = std::min(count_ + 1, std::max(turns, 5.0));
    return value_ += (value - value_) / count_;
  }
  double value() const { return value_; }

 private:
  double value_ = 0;
  double count_ = 0;
};

class SketchTrend {
 public:
  // In local steps. It looks past the ten steps over which an optimizer's own momentum makes even
  // pure noise look straight.
  static constexpr double age = 36;

  const ChangeSketch& value() const { return stages_.back(); }
  void add(const ChangeSketch& change, double steps) {
    const double steps_of_a_stage = age / static_cast<double>(stages_.size());
    const auto share = static_cast<float>(std::min(1.0, steps / (steps_of_a_stage + steps / 2)));
    const ChangeSketch* input = &change;
    for (ChangeSketch& stage : stages_) {
      for (std::size_t i = 0; i < stage.size(); ++i)
        stage[i] = std::lerp(stage[i], (*input)[i], share);
      input = &stage;
    }
  }

 private:
  std::array<ChangeSketch, 3> stages_{};  // each a running mean of the one before
};

}  // namespace moshpit
