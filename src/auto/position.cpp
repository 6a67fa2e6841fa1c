#include "auto/position.hpp"

#include <cmath>

#include "base/fragments.hpp"

namespace moshpit {
namespace {

// The usual batch covers about 32 steps.
constexpr double kept_of_recent = 1 - 1.0 / 32;
// Batches of varying length, or a skipped one now and then, do not make a machine a weak one.
constexpr double share_of_an_equal = 0.9;

}  // namespace

// Other peers' steps during this one ran beside it, so it does not count on top of them.
void Position::batch_ended(double samples, bool counts, Time now) {
  recent_samples_ *= kept_of_recent;
  recent_batches_ = kept_of_recent * recent_batches_ + 1;
  samples_.batch_ended(batch_share_ * samples, now);
  if (counts && samples_.has_reached(plan_.samples)) end_here();
  part_of_step_ += share_;
  if (part_of_step_ < 1) return;
  part_of_step_ -= 1;
  if (counts && !is_last(before_step_)) steps_ = std::max(steps_, before_step_ + 1);
  before_step_ = steps_;
}

float Position::usual_batch() const {
  return recent_batches_ > 0 ? static_cast<float>(recent_samples_ / recent_batches_) : 0;
}

void Position::tell(Tempo& tempo) const {
  tempo.position = knows_share_ || is_at_the_end() ? steps_ : of_run_;
  tempo.lacks_batch = recent_batches_ == 0;
  tempo.batch = usual_batch();
  tempo.all_end = is_ended_;
}

void Position::hear(const Tempo& agreed) {
  local_step_ = agreed.costs.local_step;
  const bool is_compared = agreed.costs.has_company && agreed.batch > 0 && recent_batches_ > 0;
  const double share = is_compared ? usual_batch() / agreed.batch : 1;
  batch_share_ = share > miscounted_batch_ratio / 2 ? 1 / share : 1;
  share_ = share < share_of_an_equal ? share : 1;
  if (!knows_share_ && !agreed.lacks_batch && !is_at_the_end()) {
    knows_share_ = true;
    before_correction_ = steps_;
    steps_ = of_run_ + static_cast<std::uint64_t>(share_ * static_cast<double>(steps_ - of_run_));
    before_step_ = std::min(before_step_, steps_);
  }
  reach(agreed.position);
}

void Position::reach(std::uint64_t steps) {
  steps_ = std::max(steps_, steps);
  of_run_ = std::max(of_run_, steps);
}

void Position::close() {
  if (plan_.samples > 0) end_here();
  if (!is_ended_) reach(last_position(plan_));
}

std::uint64_t Position::last_step() const {
  if (plan_.samples == 0) return last_position(plan_);
  const std::optional<double> left = samples_.seconds_until(plan_.samples);
  if (!left || local_step_ <= 0) return 0;
  const auto bound = static_cast<double>(last_position(plan_));
  return steps_ + static_cast<std::uint64_t>(std::min(std::ceil(*left / local_step_), bound));
}

bool Position::is_last(std::uint64_t steps) const {
  return plan_.steps > 0 && steps >= last_position(plan_);
}

}  // namespace moshpit
