// StudentModel: a network with one hidden layer, which Adam fits to the noisy outputs of a random
// teacher network. Its gradients are real, and cheap enough for dozens of simulated peers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/random.hpp"
#include "sim/training/fleet_model.hpp"

namespace moshpit::sim {

class StudentModel final : public FleetModel {
 public:
  // Models with one `task` have the same teacher and the same first weights.
  // With 512 units a fragment has 16 chunks, and a larger group has members that own none.
  StudentModel(std::uint64_t task, Random data, std::size_t units = 512);

  void scale_learning_rate(float factor) { lr_factor_ = factor; }

  TrainedModel trained() override;
  void compute_gradients() override;
  // The mean squared distance to the teacher on fixed inputs, without noise.
  double validation_loss(const std::vector<float>& weights) const override;
  using FleetModel::validation_loss;
  const std::vector<float>& parameters() const override { return parameters_; }

 private:
  void step();

  Random data_;
  float lr_factor_ = 1;
  std::vector<float> teacher_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  std::vector<float> moments_;  // the first, then the second
};

}  // namespace moshpit::sim
