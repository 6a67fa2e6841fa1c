// StandInModel: a noisy quadratic that stands for a model stand_in_scale times its size. A local
// step is one pass over the weights, so that hundreds of peers can be simulated. With a LetterTask,
// it trains that model instead, whose weights are spread among idle ones. One thread.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/random.hpp"
#include "moshpit/trained_model.hpp"
#include "sim/training/letter_model.hpp"

namespace moshpit::sim {

// What all models of a fleet share. It outlives them.
struct StandInData {
  StandInData(std::size_t real_parameters, Random random);

  std::vector<float> optimum;
  std::vector<float> noise;      // each step takes a window of it
  std::vector<float> gradients;  // zeros: the optimizer's step computes its own
  std::optional<LetterTask> task;
};

class StandInModel {
 public:
  StandInModel(StandInData& data, bool has_moments, Random random);

  TrainedModel trained();
  void reach(std::uint64_t position) { position_ = position; }
  // Of the task, or 0.
  double validation_loss();

 private:
  void step();
  enum class Towards : std::uint8_t { letters, weights };
  void copy(LetterModel& letters, Towards goal);

  StandInData& data_;
  Random random_;
  std::vector<float> weights_;
  std::vector<float> moments_;
  std::optional<LetterModel> letters_;
  std::uint64_t position_ = 0;
};

}  // namespace moshpit::sim
