// StudentModel: a network with one hidden layer, which Adam fits to the noisy outputs of a random
// teacher network. Its gradients are real, and cheap enough for dozens of simulated peers.
#pragma once

#include <cstdint>
#include <vector>

#include "base/random.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit::sim {

class StudentModel {
 public:
  static constexpr int batch_size = 4;

  // Models with one `task` have the same teacher and the same first weights.
  StudentModel(std::uint64_t task, Random data);

  TrainedModel trained();
  void compute_gradients();
  // The mean squared distance to the teacher on fixed inputs, without noise.
  double validation_loss() const { return validation_loss(parameters_); }
  // The same for other weights.
  double validation_loss(const std::vector<float>& weights) const;
  const std::vector<float>& parameters() const { return parameters_; }

 private:
  void step();

  Random data_;
  std::vector<float> teacher_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  std::vector<float> moments_;  // the first, then the second
};

}  // namespace moshpit::sim
