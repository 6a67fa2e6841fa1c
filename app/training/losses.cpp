#include "app/training/losses.hpp"

#include <algorithm>
#include <cmath>

namespace moshpit {
namespace {

// Enough for a steady number, and few enough to see it fall.
constexpr std::uint64_t latest_batches = 50;

}  // namespace

void Losses::add(double loss) {
  ++batches_;
  sum_ += loss;
  remembered_ = std::min(remembered_ + 1, latest_batches);
  if (diverged_for_ > 0) --diverged_for_;
  if (!std::isfinite(loss)) diverged_for_ = latest_batches;
  const bool anew = !std::isfinite(loss) || !std::isfinite(recent_);
  recent_ = anew ? loss : recent_ + (loss - recent_) / static_cast<double>(remembered_);
}

void Losses::begin_step() {
  batches_ = 0;
  sum_ = 0;
}

}  // namespace moshpit
