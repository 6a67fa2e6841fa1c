#include "app/training/losses.hpp"

#include <algorithm>
#include <cmath>

namespace moshpit {
namespace {

// Enough for a steady number, and few enough to see it fall.
constexpr std::uint64_t latest_batches = 50;
// Fewer are too noisy to compare with an earlier loss.
constexpr std::uint64_t enough_batches = 16;
// A bad batch costs only itself. So many in a row are no accident.
constexpr std::uint64_t too_many_bad_batches = 8;

}  // namespace

void Losses::add(double loss) {
  ++batches_;
  sum_ += loss;
  if (diverged_for_ > 0) --diverged_for_;
  bad_in_a_row_ = std::isfinite(loss) ? 0 : bad_in_a_row_ + 1;
  if (bad_in_a_row_ == 0) {
    remembered_ = std::min(remembered_ + 1, latest_batches);
    recent_ =
        remembered_ == 1 ? loss : recent_ + (loss - recent_) / static_cast<double>(remembered_);
  } else if (bad_in_a_row_ >= too_many_bad_batches) {
    diverged_for_ = latest_batches;
    remembered_ = 0;
    recent_ = loss;
  }
}

std::optional<double> Losses::smoothed() const {
  return remembered_ >= enough_batches ? std::optional(recent_) : std::nullopt;
}

void Losses::begin_step() {
  batches_ = 0;
  sum_ = 0;
}

}  // namespace moshpit
