// MomentSharing: decides when the peers average the summaries of their optimizers' second moments
// (TrainedModel::second_moments), and carries them between the two sides. Pure.
//
// Adam divides each peer's gradients by that peer's own moments. Peers that lack a class then push
// its weights away as hard as the one that has it pulls them, and outvote it.
//
// Where the data differ, a peer with larger gradients than most keeps the scale of its moments, and
// asks for as much more weight: its emphasis. Its gradients count the same either way. But with
// long steps and little weight it would fit its data by itself, far ahead of the fleet's model.
//
// A new optimizer's moments rest on few gradients, so its steps are long and biased. Beside older
// ones, its emphasis therefore begins near zero.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "auto/fisher_weights.hpp"
#include "base/provenance.hpp"
#include "codec/magnified.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class MomentSharing {
 public:
  // The model outlives it.
  explicit MomentSharing(const TrainedModel& model) : model_(model) {}

  // --- the averaging side ---

  // Adds this peer's summary to a step, if it is ready. Requires: the submission has a tempo.
  void submit(Submission& submission, double weight) const;
  // Requires: the review has a tempo.
  void step_ended(const Review& review);
  float emphasis() const;
  // By the latest mean.
  const FisherWeights& fisher_weights() const { return fisher_weights_; }

  // --- the training side; the averaging side may run during the model's callbacks ---

  // Gives the model a mean that has arrived, and reads its summary if that is due.
  void exchange();
  // The optimizer has been reset.
  void restart();
  // By the latest summary (sensitive_weights.hpp), and valid until the next exchange. It reads one
  // if there has been none: the errors of the first averages would stay in the moments for long.
  std::span<const Magnified> sensitive();

 private:
  bool is_due() const;
  void read(const SecondMoments& moments);
  void take_mean(const Values& mean, const Tempo& group);

  const TrainedModel& model_;
  Values own_;
  Values mean_;
  std::optional<std::vector<Magnified>> sensitive_;
  FisherWeights fisher_weights_;
  double own_scale_ = 0;  // of the latest summary; a listener may get a mean before the next one
  double emphasis_ = 1;
  double wanted_emphasis_ = 1;
  std::uint64_t position_ = 0;   // as the groups have agreed on it
  std::uint64_t shared_at_ = 0;  // likewise
  std::optional<std::uint64_t> optimizer_began_at_;
  std::size_t bytes_since_ = 0;  // of the means since then
  bool has_shared_ = false;
  bool is_asked_ = false;
  bool was_read_early_ = false;  // the latest read went into no mean
};

}  // namespace moshpit
