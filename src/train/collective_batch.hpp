// CollectiveBatch: the mode collective. Gradients add up until all peers together have a large
// batch, and then everybody makes the same optimizer step with their mean. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "moshpit/trained_model.hpp"
#include "train/mode.hpp"
#include "train/weighted_mean.hpp"

namespace moshpit {

class CollectiveBatch {
 public:
  CollectiveBatch(const RunPlan& plan, TrainedModel model);

  bool add_batch(double samples);
  Magnitude update(const LocalWork& work) const;
  bool keeps_finite_state() const { return true; }  // it shares all of it
  std::span<float> parameters() { return here_.empty() ? model_.parameters : here_; }
  std::span<float> optimizer_state() { return model_.optimizer_state; }
  const WeightedMean& gradients() const { return gradients_; }
  void write_change(std::span<float> change);
  void end_step();
  void take_parameters(const EndedStep& step);
  void take_change(const EndedStep& step);
  void put_back(std::span<const float> given, double samples) { gradients_.add(given, samples); }
  void discard_work() { gradients_ = WeightedMean(model_.parameters.size()); }
  void restart(std::uint64_t) { latest_move_.clear(); }

 private:
  TrainedModel model_;
  bool overlaps_;
  WeightedMean gradients_;
  // With overlap: what the latest step did to the parameters, and where they really are while the
  // model's are ahead of them.
  std::vector<float> latest_move_;
  std::vector<float> here_;
};

}  // namespace moshpit
