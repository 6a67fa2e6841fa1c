// ImageStudy: a peer's own images, and the small network that it trains on them. What is learnt is
// real; what a batch takes is said.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "models/data/dataset.hpp"
#include "models/data/shard.hpp"
#include "models/mlp/mlp.hpp"
#include "models/mlp/sgd.hpp"
#include "sim/swarm/trainee.hpp"

namespace moshpit {

// The same for all peers of a run.
struct ImageCourse {
  std::uint64_t seed = 1;  // of the parameters that all begin with
  std::size_t batch = 8;
  float rate = 0.01f;
  SgdOptions optimizer;
  Duration batch_takes = std::chrono::seconds(1);
};

class ImageStudy final : public sim::Study {
 public:
  // `samples`: is counted up with every batch. References must outlive this.
  ImageStudy(const ImageCourse& course, const Dataset& data, Shard shard, Mlp& mlp,
             std::uint64_t& samples);

  TrainedModel trained() override;
  double work() override;
  Duration takes() override { return course_.batch_takes; }

  bool has_worked() const { return has_worked_; }
  const Shard& shard() const { return shard_; }
  std::span<const float> parameters() const { return parameters_; }
  Evaluation test() const { return mlp_.evaluate(parameters_, data_.test); }

 private:
  const ImageCourse& course_;
  const Dataset& data_;
  Shard shard_;
  Mlp& mlp_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
  Sgd sgd_;
  Batch batch_;
  std::uint64_t& samples_;
  bool has_worked_ = false;
};

}  // namespace moshpit
