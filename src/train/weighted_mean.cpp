#include "train/weighted_mean.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/norms.hpp"
#include "codec/finite.hpp"

namespace moshpit {

bool WeightedMean::add(std::span<const float> vector, double samples) {
  MOSHPIT_ASSERT(vector.size() == elements_ && samples >= 0);
  if (!all_finite(vector)) return false;
  if (samples == 0) return true;
  samples_ += samples;
  if (mean_.empty()) {
    mean_.assign(vector.begin(), vector.end());
    return true;
  }
  const double share = samples / samples_;
  for (std::size_t i = 0; i < elements_; ++i) {
    mean_[i] = static_cast<float>((1 - share) * mean_[i] + share * vector[i]);
  }
  return true;
}

double WeightedMean::norm() const { return norm_of(mean_); }

void WeightedMean::take(std::span<float> mean) {
  MOSHPIT_ASSERT(mean.size() == elements_);
  std::fill(std::ranges::copy(mean_, mean.begin()).out, mean.end(), 0.0F);
  *this = WeightedMean(elements_);
}

}  // namespace moshpit
