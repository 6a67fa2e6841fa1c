// Learner: a model with its optimizer and its data, as one peer of a run trains it.
// One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "models/mlp/evaluation.hpp"
#include "moshpit/result.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class Learner {
 public:
  virtual ~Learner() = default;

  // What is trained: peers that say the same have vectors of the same lengths and meanings.
  virtual std::string name() const = 0;
  // Valid as long as the learner. Collective runs need all that the optimizer remembers in the
  // state; local steps go on from the memory that each peer has.
  virtual TrainedModel trained(TrainingMode mode) = 0;

  // The parameters that every peer of a run draws alike from its seed, and the part of the data
  // that this peer draws from it.
  virtual void begin(std::uint64_t seed) = 0;
  // From now on examples come in an order of this seed, which is this peer's alone: others may
  // train on the same part, and so may this one have before it was restarted. Requires: begin().
  virtual void reshuffle(std::uint64_t seed) = 0;
  // The gradients of the next so many examples become those of the model; answers with their loss.
  // Requires: begin() was called.
  virtual double work(std::size_t examples, double rate) = 0;
  // What was wrong with the data of the latest batch or evaluation: pictures that cannot be read
  // are left out. ErrorCode::io if nothing was left: there are no gradients, or no accuracy (NaN).
  virtual std::optional<Error> problem() const { return std::nullopt; }
  // On data that nobody trains on.
  virtual Evaluation evaluate(const GoesOn& goes_on = to_the_end) = 0;
  // Of a language model: the loss on those data if it knew only how frequent each token is.
  virtual std::optional<double> loss_by_frequencies() const { return std::nullopt; }

  // From now on it computes and reads on the thread that asks, and on no other: a share of one core
  // is measured there. Requires: nothing was asked of work() yet.
  virtual void work_alone() {}
  // Pieces of words, as bytes: without them the parameters of a language model mean nothing. Empty
  // for other models.
  virtual std::string vocabulary() const { return ""; }
};

}  // namespace moshpit
