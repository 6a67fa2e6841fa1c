// SharedBuffers: the averaging side's copy of a model's buffers and attachments. Pure.
//
// Both sides change the buffers, so the model gets the difference that averages have made.
#pragma once

#include <span>
#include <utility>
#include <vector>

#include "moshpit/trained_model.hpp"
#include "moshpit/values.hpp"
#include "train/buffers.hpp"

namespace moshpit {

class SharedBuffers {
 public:
  // The model outlives it. The constructor reads it.
  explicit SharedBuffers(const TrainedModel& model);

  // --- the averaging side ---

  std::span<const float> values() const { return values_; }
  // The latest mean, which other peers have too.
  const Values& to_offer() const { return mean_; }
  // Instead of a mean that did not come.
  void offer(Values own) { mean_ = std::move(own); }
  // `given`: what this peer contributed to the mean.
  void take_mean(Values mean, std::span<const float> given);
  // The model's buffers are overwritten at the next exchange.
  void replace(std::span<const float> values);
  // They go back to what they were at the latest exchange.
  void discard() { replaces_ = true; }
  std::span<float> attachments() { return attachments_; }
  void attachments_changed() { has_new_attachments_ = true; }

  // --- the training side; the averaging side may run during the model's callbacks ---

  bool must_overwrite_model() const { return replaces_ || has_new_attachments_; }
  void exchange();
  // After a forward pass that was not finite.
  void repair_model();

 private:
  void exchange_values();

  const TrainedModel& model_;
  std::vector<float> values_;
  std::vector<float> exchanged_;  // the values after the latest exchange
  Values mean_;
  std::vector<float> attachments_;
  Buffers finite_;  // of the model
  bool replaces_ = false;
  bool has_new_attachments_ = false;
};

}  // namespace moshpit
