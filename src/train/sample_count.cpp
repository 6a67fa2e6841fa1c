#include "train/sample_count.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {
namespace {

// The next total is due within so many periods. After that, the others may be gone.
constexpr double periods_extrapolated = 2;
// Batch sizes need not be whole numbers, so their sum has rounding errors.
constexpr double rounding = 1e-9;
// The recent throughput covers about ten periods.
constexpr double kept_of_recent = 0.9;

}  // namespace

void SampleCount::Sums::add(double kept, double fleet, double fastest) {
  of_fleet = kept * of_fleet + std::max(fleet, fastest);
  of_fastest = kept * of_fastest + fastest;
}

void SampleCount::batch_ended(double samples, Time now) {
  own_ += samples;
  double since = seconds(now - known_at_.time.value_or(now));
  // What has slowed this peer down, such as a validation, may have slowed the others too.
  if (own_rate_ > 0) since = std::min(since, (own_ - known_at_.own) / own_rate_);
  const double of_others = others_rate_ * std::min(since, periods_extrapolated * period_);
  value_ = std::max(value_, known_ + (own_ - known_at_.own) + of_others);
}

// A peer that returns brings all its work at once, so the lower of two rates counts.
void SampleCount::turn_ended(const Review& review, double work, bool is_shared) {
  const Moment before = std::exchange(known_at_, begun_);
  const double own = begun_.own - before.own;
  const double of_fleet = is_shared ? review.samples : own;
  const double of_fastest = is_shared ? review.most_samples : own;
  recent_.add(kept_of_recent, of_fleet, of_fastest);
  overall_.add(1, of_fleet, of_fastest);
  period_ = before.time && begun_.time ? seconds(*begun_.time - *before.time) : 0;
  own_rate_ = period_ > 0 ? own / period_ : 0;
  const double rate = period_ > 0 ? std::max(0.0, of_fleet - own) / period_ : 0;
  others_rate_ = std::min(rate, std::exchange(latest_others_rate_, rate));
  known_ = is_shared ? work : known_ + own;
  value_ = std::max(value_, known_);
}

void SampleCount::restart(double work) {
  known_ = work;
  known_at_ = begun_ = {own_};
  value_ = std::max(value_, work);
}

bool SampleCount::has_reached(std::uint64_t goal) const {
  return goal > 0 && value_ >= (1 - rounding) * static_cast<double>(goal);
}

std::optional<double> SampleCount::seconds_until(std::uint64_t goal) const {
  const double rate = own_rate_ + latest_others_rate_;
  if (rate <= 0) return std::nullopt;
  return std::max(0.0, static_cast<double>(goal) - value_) / rate;
}

Throughput SampleCount::throughput() const { return {recent_.ratio(), overall_.ratio()}; }

}  // namespace moshpit
