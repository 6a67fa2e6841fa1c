// StandInModel: a noisy quadratic that stands for a model stand_in_scale times its size. A local
// step is one pass over the weights, so that hundreds of peers can be simulated. One thread.
#pragma once

#include <cstddef>
#include <vector>

#include "base/random.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit::sim {

// What all models of a fleet share. It outlives them.
struct StandInData {
  StandInData(std::size_t real_parameters, Random random);

  std::vector<float> optimum;
  std::vector<float> noise;      // each step takes a window of it
  std::vector<float> gradients;  // zeros: the optimizer's step computes its own
};

class StandInModel {
 public:
  StandInModel(StandInData& data, bool has_moments, Random random);

  TrainedModel trained();

 private:
  void step();

  StandInData& data_;
  Random random_;
  std::vector<float> weights_;
  std::vector<float> moments_;
};

}  // namespace moshpit::sim
