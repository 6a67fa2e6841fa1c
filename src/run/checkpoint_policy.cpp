// CheckpointPolicy (moshpit/lifecycle.hpp). Pure.
#include <algorithm>
#include <chrono>

#include "moshpit/lifecycle.hpp"

namespace moshpit {
namespace {

constexpr Duration usual_interval = std::chrono::minutes(1);
constexpr int training_per_stall = 60;

}  // namespace

CheckpointPolicy::CheckpointPolicy(std::optional<Duration> interval) : interval_(interval) {}

void CheckpointPolicy::save_began(Duration stalled) {
  stalled_ = stalled;
  is_saving_ = true;
}

void CheckpointPolicy::save_ended(Duration now) {
  ended_ = now;
  is_saving_ = false;
}

Duration CheckpointPolicy::pause() const {
  return interval_.value_or(std::max(usual_interval, training_per_stall * stalled_));
}

}  // namespace moshpit
