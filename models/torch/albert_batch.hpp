// Text batches as tensors, and how well an ALBERT finds what was hidden in them.
#pragma once

#include <span>
#include <torch/torch.h>

#include "models/data/masked_text.hpp"
#include "models/mlp/evaluation.hpp"
#include "models/torch/albert.hpp"

namespace moshpit {

// Means over all hidden tokens and over all examples.
struct TextEvaluation {
  double token_loss = 0;      // cross-entropy in nats
  double token_accuracy = 0;  // in [0, 1]
  double order_loss = 0;
  double order_accuracy = 0;
  double loss() const { return token_loss + order_loss; }
};

// The mean loss over hidden tokens plus that over examples, in nats, with its way back to the
// parameters. Requires: batch not empty.
torch::Tensor loss_of(Albert& network, const TextBatch& batch);

// Over all batches; zeros if there are none.
TextEvaluation evaluate(Albert& network, std::span<const TextBatch> batches,
                        const GoesOn& goes_on = to_the_end);

}  // namespace moshpit
