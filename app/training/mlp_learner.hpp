// MlpLearner: the demo's model on labelled images.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "app/training/learners.hpp"
#include "models/data/dataset.hpp"
#include "models/data/shard.hpp"
#include "models/mlp/learner.hpp"
#include "models/mlp/mlp.hpp"
#include "models/mlp/sgd.hpp"

namespace moshpit {

class MlpLearner final : public Learner {
 public:
  // Requires: part.peer < part.peers <= examples to train on.
  MlpLearner(Dataset data, const RunSettings& settings, Part part);

  std::string name() const override;
  TrainedModel trained(TrainingMode mode) override;
  void begin(std::uint64_t seed) override;
  void reshuffle(std::uint64_t seed) override { shard_->reshuffle(seed); }
  double work(std::size_t examples, double rate) override;
  Evaluation evaluate(const GoesOn& goes_on) override {
    return mlp_.evaluate(parameters_, data_.test, goes_on);
  }

 private:
  Dataset data_;
  MlpShape shape_;
  Part part_;
  std::optional<Shard> shard_;
  Mlp mlp_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  Sgd sgd_;
  Batch batch_;
  float rate_ = 0;
};

}  // namespace moshpit
