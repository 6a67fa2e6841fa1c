#include "auto/update_rule.hpp"

#include <algorithm>
#include <cmath>

namespace moshpit {
namespace {

// More gives a large fleet nothing at short periods. At long ones, the rounding errors of one bit
// would build up in the lead.
constexpr double largest_gain = 6;
// Noise alone gives the running mean of the cosines about this size.
constexpr double straightness_by_chance = 0.03;
// From this much beyond chance on, the gain for noise applies in full.
constexpr double straight_path = 0.5;
// In steps of the run. Like a learning rate, a gain that is high from the start does lasting harm,
// and more so because the means are late.
constexpr double steps_of_warm_up = 500;
constexpr double largest_share_of_warm_up = 1.0 / 6;  // of a short run
// In local steps. A shorter memory resonates with an optimizer's own momentum, as a larger lead
// does, and a longer one keeps directions that are outdated. A longer period has none.
constexpr double steps_of_momentum = 40;
// A momentum needs time to build up, so early in a run it covers only this share of the steps.
constexpr double share_of_the_past = 0.125;
// Of the owners' rounding noise. With a quarter, they and the optimizers together overshoot at long
// periods. With all of it, noise adds up wherever no gradient opposes it.
constexpr double noise_left_in_weights = 0.375;
// An optimizer's momentum answers an error over about ten steps, and slow peers make fewer.
constexpr double steps_of_correction = 20;

double warmth_at(std::uint64_t position, std::uint64_t last_position) {
  const double share = largest_share_of_warm_up * static_cast<double>(last_position);
  const double steps = last_position > 0 ? std::min(share, steps_of_warm_up) : steps_of_warm_up;
  return std::min(1.0, static_cast<double>(position) / steps);
}

// So many last steps, as far as they leave most of a short run as it is.
double within_run(double steps, std::uint64_t last_position) {
  return std::min(steps, static_cast<double>(last_position) / 8);
}

}  // namespace

Stride UpdateRule::report(const ChangeSketch& change, std::uint64_t steps) {
  const auto usual_steps = static_cast<float>(own_steps_.add(static_cast<double>(steps)));
  const auto length = static_cast<float>(std::sqrt(own_squares_.add(dot(change, change))));
  if (std::isfinite(length)) return {change, usual_steps, usual_steps, length};
  *this = {};
  return {};
}

// The gain for noise is a higher learning rate, so its exponent follows the cosines between the
// means and their trend: 0 around a minimum and in any oscillation, and 1 on a straight path. In
// noisy training that still progresses it is a half or more. At a half the mean gets one peer's
// length, as Adam's step on all batches would. At long periods the running mean of the cosines
// covers hundreds of steps, so more than a half needs the latest cosine too.
double UpdateRule::exponent_for_noise(const Stride& group) {
  const double along = dot(group.change, trend_.value());
  const double lengths =
      std::sqrt(dot(group.change, group.change) * dot(trend_.value(), trend_.value()));
  trend_.add(group.change, group.fastest_steps);
  if (!(lengths > 0)) return 0;
  const double latest = along / lengths;
  const double beyond_chance =
      straightness_.add(latest, SketchTrend::age / group.fastest_steps) - straightness_by_chance;
  return std::min(std::sqrt(std::clamp(beyond_chance / straight_path, 0.0, 1.0)),
                  std::max(1 - renewal_ / 2, latest / straight_path));
}

// Slow peers shorten the mean, and making up for that only restores the learning rate. Noise that
// cancels between peers shortens it too: what is left of the ratio of the squared lengths says how
// many periods of one peer the mean is worth (AdaScale, Johnson et al. 2020).
void UpdateRule::observe(const Stride& group, std::uint64_t position, std::uint64_t last_position) {
  if (group.steps <= 0) return;
  const double of_mean = squares_of_mean_.add(dot(group.change, group.change));
  const double of_fastest = double{group.fastest_length} * group.fastest_length;
  const double shortfall = of_mean > 0 ? std::max(1.0, of_fastest / of_mean) : 1;  // squared
  const double for_speed = std::clamp<double>(group.fastest_steps / group.steps, 1, shortfall);
  const double for_noise = std::max(1.0, shortfall / (for_speed * for_speed));
  const double memory =
      std::min(steps_of_momentum, share_of_the_past * static_cast<double>(position));
  renewal_ = memory > group.fastest_steps ? group.fastest_steps / memory : 1;
  const double full =
      std::min(largest_gain, for_speed * std::pow(for_noise, exponent_for_noise(group)));

  // The bound comes before the lead takes its share, or a large fleet would give it everything.
  const double least = std::min(for_speed, full);
  const double warmth = warmth_at(position, last_position);
  gain_of_lead_ = std::pow(least * std::pow(full / least, renewal_), warmth);
  gain_ = std::pow(full, warmth);
  // No noise builds up after the last average, so it gets twice the exponent. At a gain of 2, a
  // weight at worst ends as far off as it was. After a short period it has the work of many turns.
  const bool is_long = group.fastest_steps > steps_of_correction;
  last_gain_ = is_long ? std::min(2.0, std::pow(full / least, 2 * warmth)) : 1;
}

// The owners' momentum reaches the weights only by the pull. After a long period, all of the way
// would bring more rounding error than the peers' distance costs.
Merge UpdateRule::merge() const { return {1 - renewal_ / 2, 1 - 1 / gain_of_lead_}; }

// The lead multiplies the noise that is left in the weights, as it does any other part of a mean.
Carry UpdateRule::carry() const {
  return {.of_error = renewal_ * (1 - noise_left_in_weights / gain_of_lead_ / merge().pull),
          .of_sum = renewal_ * (1 / gain_of_lead_ - 1 / gain_),
          .of_residual = 1 - renewal_};
}

bool saves_work_for_the_end(std::uint64_t position, std::uint64_t last_position) {
  const double first =
      static_cast<double>(last_position) - within_run(steps_of_correction, last_position);
  return last_position > 0 && static_cast<double>(position) >= first;
}

// A mean arrives about a third of a period late, and a swing takes another period to come back.
double steps_of_the_tail(std::uint64_t last_position, double period) {
  return within_run(std::max(4 * period / 3, steps_of_correction), last_position);
}

}  // namespace moshpit
