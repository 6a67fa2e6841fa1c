// KnownAccuracies: a model that has been trained before. All methods that average gradients make
// the same steps, on devices of any speed, and differ in how long those take: one run computes
// them, and the others are only timed.
#pragma once

#include <cstddef>
#include <utility>

#include "lab/experiment/training/model.hpp"
#include "lab/experiment/training/training_world.hpp"

namespace moshpit {

class KnownAccuracies final : public Model {
 public:
  // Requires: the curve is of such a method, with the same plan and data and as many devices.
  explicit KnownAccuracies(TrainingCurve curve) : curve_(std::move(curve)) {}

  std::size_t size() const override { return 0; }
  std::vector<float> initial(std::uint64_t) override { return {}; }
  double loss_and_gradient(std::span<const float>, const Batch&, std::span<float>) override {
    return 0;
  }
  // After the points of the curve, single devices are looked at.
  Evaluation evaluate(std::span<const float>, const Examples&) override {
    if (next_ == curve_.points.size()) return {.accuracy = curve_.own_accuracy};
    return {.accuracy = curve_.points[next_++].accuracy};
  }

 private:
  TrainingCurve curve_;
  std::size_t next_ = 0;
};

}  // namespace moshpit
