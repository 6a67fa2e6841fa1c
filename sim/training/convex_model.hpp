// ConvexModel: a linear regression whose inputs have unequal scales, with one of four optimizers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/random.hpp"
#include "sim/training/fleet_model.hpp"

namespace moshpit::sim {

struct ConvexProblem {
  enum class Optimizer : std::uint8_t { sgd, momentum, adam, sign };
  static constexpr std::size_t inputs = 32;
  static constexpr std::size_t outputs = 32;

  Optimizer optimizer = Optimizer::sgd;
  std::uint64_t steps = 0;
  double lr = 0.01;
  std::vector<double> scales = std::vector<double>(inputs, 1);  // of the inputs
  double label_noise = 0.3;
  std::uint64_t seed = 1;  // of the true weights

  // Without the learning rate.
  static ConvexProblem draw(Random& random);
  std::string text() const;
};

class ConvexModel final : public FleetModel {
 public:
  ConvexModel(ConvexProblem problem, Random data);

  TrainedModel trained() override;
  void compute_gradients() override;
  void step();
  const std::vector<float>& parameters() const override { return parameters_; }
  // The loss above the least possible one, as a share of that at the beginning.
  double validation_loss(const std::vector<float>& weights) const override;
  using FleetModel::validation_loss;

  // How often it has got the mean of the second moments. It only counts them.
  int moments_written() const { return moments_written_; }

 private:
  ConvexProblem problem_;
  Random data_;
  std::vector<float> truth_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  std::vector<float> moments_;  // the first, then the second
  std::vector<float> summary_;
  double first_weight_ = 0;  // for Adam's bias correction
  double second_weight_ = 0;
  int moments_written_ = 0;
};

}  // namespace moshpit::sim
