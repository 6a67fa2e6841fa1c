#include "models/mlp/softmax.hpp"

#include <algorithm>
#include <cmath>

#include "base/assert.hpp"

namespace moshpit {

// Subtracting the largest keeps exp() in range.
double softmax_loss(std::span<float> scores, std::size_t label) {
  MOSHPIT_ASSERT(label < scores.size());
  const float largest = *std::max_element(scores.begin(), scores.end());
  const double chosen = scores[label] - largest;
  double sum = 0;
  for (float& score : scores) {
    score = std::exp(score - largest);
    sum += score;
  }
  for (float& score : scores) score = static_cast<float>(score / sum);
  return std::log(sum) - chosen;
}

double softmax_loss_and_slope(std::span<float> scores, std::size_t label, float share) {
  const double loss = softmax_loss(scores, label);
  scores[label] -= 1.0f;  // the slope by a score is its probability minus the truth
  for (float& slope : scores) slope *= share;
  return loss;
}

}  // namespace moshpit
