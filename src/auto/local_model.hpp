// LocalModel: the training side of auto mode. It steps the model's optimizer, and between two local
// steps exchanges with the averaging side: the model takes the averages that have arrived, and the
// fragments that are due next are packed. Pure.
//
// Only this side calls the model, and the averaging side may run during any callback.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "auto/local_weights.hpp"
#include "auto/moment_sharing.hpp"
#include "auto/shared_buffers.hpp"
#include "train/deferred_batches.hpp"

namespace moshpit {

class LocalModel {
 public:
  // The shapes outlive it.
  LocalModel(const FragmentShapes& shapes, TrainedModel model);
  LocalModel(const LocalModel&) = delete;
  LocalModel& operator=(const LocalModel&) = delete;

  const TrainedModel& model() const { return model_; }
  bool packs_on_device() const { return weights_.packs_on_device(); }
  // The weights as they were at the beginning, until the first exchange.
  std::vector<Values> first_anchors() const;

  // --- the training side ---

  // False if the gradients are not finite, and no step was made.
  bool step(double samples);
  // Waits to hear which batches a device has found bad, and takes their steps back.
  LocalWork settle_batches();
  // Returns over how many values it has passed. Fragments without an order only take their news.
  std::size_t exchange(LocalWeights::Orders orders);
  // The model goes on from these weights, which the anchors lack.
  void continue_from(std::span<const float> weights);

  // --- the averaging side ---

  std::span<OwnChange> changes() { return changes_; }
  std::span<const OwnChange> changes() const { return changes_; }
  SharedBuffers& buffers() { return buffers_; }
  MomentSharing& moments() { return moments_; }
  // Exchanges leave out a fragment that is held, unless it is discarded.
  void hold(std::uint32_t fragment, bool is_held) { is_held_[fragment] = is_held; }
  bool is_held(std::uint32_t fragment) const { return is_held_[fragment]; }
  // The next exchange sets the model to the anchors. Returns the local steps that this undoes.
  double discard();
  // It also clears the optimizer's state: one moment without the other would make a leap.
  void reset_optimizer();
  bool is_discarded() const;

 private:
  TrainedModel model_;
  LocalWeights weights_;
  std::vector<OwnChange> changes_;
  std::vector<bool> is_held_;
  SharedBuffers buffers_;
  MomentSharing moments_;
  DeferredBatches deferred_;
  bool resets_optimizer_ = false;
};

}  // namespace moshpit
