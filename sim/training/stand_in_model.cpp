#include "sim/training/stand_in_model.hpp"

#include <algorithm>
#include <span>
#include <string>

#include "codec/rotation.hpp"
#include "sim/training/stand_in_charge.hpp"

namespace moshpit::sim {
namespace {

// So many that two peers rarely draw the same noise in a period.
constexpr std::size_t noise_windows = 65536;
// Noise dominates a step, and the weights still move after a few minutes.
constexpr double noise_deviation = 3;
constexpr float stand_in_rate = 0.002F;
// The rows and columns of matrices of 512 by 512.
constexpr std::size_t weights_of_a_moment = 256;

}  // namespace

StandInData::StandInData(std::size_t real_parameters, Random random)
    : optimum(real_parameters / stand_in_scale),
      noise(optimum.size() + noise_windows),
      gradients(optimum.size()) {
  for (float& value : optimum) value = static_cast<float>(random.normal());
  for (float& value : noise) value = static_cast<float>(noise_deviation * random.normal());
}

StandInModel::StandInModel(StandInData& data, bool has_moments, Random random)
    : data_(data),
      random_(random),
      weights_(data.optimum.size()),
      moments_(has_moments ? weights_.size() / weights_of_a_moment : 0) {
  if (data.task) copy(letters_.emplace(*data.task, random_.fork()), Towards::weights);
}

// In whole blocks of the codec, so that all fragments and most owners get some.
void StandInModel::copy(LetterModel& letters, Towards goal) {
  const std::size_t blocks = letters.weights().size() / Rotation::block;
  for (std::size_t i = 0; i < blocks; ++i) {
    float* const own = &letters.weights()[i * Rotation::block];
    float* const spread =
        &weights_[weights_.size() / Rotation::block * i / blocks * Rotation::block];
    goal == Towards::letters ? std::copy_n(spread, Rotation::block, own)
                             : std::copy_n(own, Rotation::block, spread);
  }
}

double StandInModel::validation_loss() {
  if (!letters_) return 0;
  copy(*letters_, Towards::letters);
  return letters_->validation_loss();
}

TrainedModel StandInModel::trained() {
  TrainedModel model{weights_, data_.gradients, {}, {}, [this] { step(); }};
  model.layout = "parameter weights [" + std::to_string(weights_.size()) + "] real";
  model.gradients_are_finite = [] { return true; };
  if (!moments_.empty()) {
    const auto read = [this] {
      if (letters_) return letters_->read_moments(moments_);
      std::ranges::fill(moments_, 1.0F);
    };
    const auto write = [this] {
      if (letters_) letters_->write_moments(moments_);
    };
    model.second_moments = SecondMoments{moments_, read, write};
  }
  return model;
}

void StandInModel::step() {
  if (letters_) {
    LetterModel& letters = *letters_;
    copy(letters, Towards::letters);
    letters.step(position_);
    return copy(letters, Towards::weights);
  }
  const auto noise = std::span(data_.noise).subspan(random_.below(noise_windows));
  for (std::size_t i = 0; i < weights_.size(); ++i) {
    weights_[i] += stand_in_rate * (data_.optimum[i] - weights_[i] + noise[i]);
  }
}

}  // namespace moshpit::sim
