// Softmax cross-entropy of one example. Pure.
#pragma once

#include <cstddef>
#include <span>

namespace moshpit {

// In nats; the scores become probabilities. Requires: label < scores.size().
double softmax_loss(std::span<float> scores, std::size_t label);

// The same; the scores become the slope of the loss by each of them, times `share`.
double softmax_loss_and_slope(std::span<float> scores, std::size_t label, float share);

}  // namespace moshpit
