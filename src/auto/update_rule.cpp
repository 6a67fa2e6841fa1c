#include "auto/update_rule.hpp"

#include <algorithm>
#include <cmath>

namespace moshpit {
namespace {

// In some directions, a peer's own distance from the mean has changed its sign by the time that the
// mean arrives. The pull adds to it there, by less than the rest of a period damps away.
constexpr double pull_of_a_mean = 0.5;
// A lead of 0.75. With more, the rounding errors of one bit would build up in it.
constexpr double largest_gain = 4;
// Noise alone gives the running mean of the cosines about this size.
constexpr double straightness_by_chance = 0.03;
// From this much beyond chance on, the fleet is plainly making progress.
constexpr double straightness_of_progress = 0.1;
// That is little more than a sketch's noise, so it is judged over so many times the trend's age.
constexpr double trends_of_progress = 4;
// Below this, the latest cosines alone show an oscillation.
constexpr double straightness_of_oscillation = -0.15;
// In steps of the run. Like a learning rate, a gain that is high from the start does lasting harm,
// and more so because the means are late.
constexpr double steps_of_warm_up = 500;
// A short run needs its gain sooner. Only the owners' momentum still takes as long.
constexpr double largest_share_of_warm_up = 1.0 / 6;
// In local steps. A shorter memory resonates with an optimizer's own momentum, as a larger lead
// does, and a longer one keeps directions that are outdated. A longer period has none.
constexpr double steps_of_momentum = 40;
// Of the owners' rounding noise. With a quarter, they and the optimizers together overshoot at long
// periods. With all of it, noise adds up wherever no gradient opposes it.
constexpr double noise_left_in_weights = 0.375;
// A momentum needs time to build up, so early in a run it covers only this share of the steps.
constexpr double share_of_the_past = 0.125;
// An optimizer's momentum answers an error over about ten steps, and slow peers make fewer.
constexpr double steps_of_correction = 20;

double progress_at(double straightness, double lasting_straightness) {
  const double margin = std::min(lasting_straightness - straightness_by_chance,
                                 straightness - straightness_of_oscillation);
  return std::clamp(margin / straightness_of_progress, 0.0, 1.0);
}

double warmth_at(std::uint64_t position, std::uint64_t last_position) {
  const double share = largest_share_of_warm_up * static_cast<double>(last_position);
  const double steps = last_position > 0 ? std::min(share, steps_of_warm_up) : steps_of_warm_up;
  return std::min(1.0, static_cast<double>(position) / steps);
}

}  // namespace

Stride UpdateRule::report(const ChangeSketch& change, std::uint64_t steps) {
  const auto usual_steps = static_cast<float>(own_steps_.add(static_cast<double>(steps)));
  const auto length = static_cast<float>(std::sqrt(own_squares_.add(dot(change, change))));
  if (std::isfinite(length)) return {change, usual_steps, usual_steps, length, own_progress_};
  *this = {};
  return {};
}

// Returns the cosine between the group's mean and the trend before it, if there is one.
std::optional<double> UpdateRule::follow_direction(const Stride& group) {
  const double lengths =
      std::sqrt(dot(group.change, group.change) * dot(trend_.value(), trend_.value()));
  std::optional<double> cosine;
  if (lengths > 0) cosine = dot(group.change, trend_.value()) / lengths;
  trend_.add(group.change, group.fastest_steps);
  return cosine;
}

// Slow peers shorten the mean, and making up for that only restores the learning rate. Noise that
// cancels between peers shortens it too: what is left of the ratio of the squared lengths says how
// many periods of one peer the mean is worth (AdaScale, Johnson et al. 2020). That part of the gain
// is a higher learning rate, so its exponent is the root of the cosine with the trend: 0 around a
// minimum and in any oscillation, and 1 on a straight path. At 0.25, as in noisy training that
// still progresses, the mean gets one peer's length, as Adam's step on all batches would have. The
// owners' momentum is smooth, and may raise the exponent to 1 while progress lasts.
void UpdateRule::observe(const Stride& group, std::uint64_t position, std::uint64_t last_position) {
  if (group.steps <= 0) return;
  const double of_mean = squares_of_mean_.add(dot(group.change, group.change));
  const std::optional<double> cosine = follow_direction(group);
  const double turns_of_trend = SketchTrend::age / group.fastest_steps;
  const double straightness = cosine ? straightness_.add(*cosine, turns_of_trend) : 0;
  const double of_fastest = double{group.fastest_length} * group.fastest_length;
  const double shortfall = of_mean > 0 ? std::max(1.0, of_fastest / of_mean) : 1;  // squared
  const double for_speed = std::clamp<double>(group.fastest_steps / group.steps, 1, shortfall);
  const double for_noise = std::max(1.0, shortfall / (for_speed * for_speed));
  // The bound comes before the lead takes its share, or a large fleet would give it everything.
  const auto gain_with = [&](double trust, double share) {
    const double full = std::min(largest_gain, for_speed * std::pow(for_noise, trust));
    const double least = std::min(for_speed, full);
    return std::pow(least * std::pow(full / least, share), warmth_at(position, last_position));
  };
  const double lasting =
      lasting_straightness_.add(straightness, trends_of_progress * turns_of_trend);
  own_progress_ = static_cast<float>(progress_at(straightness, lasting));
  progress_ = group.progress;
  const auto steps = static_cast<double>(position);
  const double memory = std::min(steps_of_momentum, share_of_the_past * steps);
  renewal_ = memory > group.fastest_steps ? group.fastest_steps / memory : 1;
  const double trust = std::sqrt(std::max(0.0, straightness - straightness_by_chance));
  gain_of_lead_ = gain_with(trust, renewal_);
  gain_ = gain_with(std::max(trust, warmth_at(position, 0) * progress_), 1);
}

// The owners' momentum reaches the weights only by the pull. After a long period, all of the way
// would bring more rounding error than the peers' distance costs.
Merge UpdateRule::merge() const {
  return {std::lerp(pull_of_a_mean, 1.0, progress_ * (1 - renewal_ * renewal_)),
          1 - 1 / gain_of_lead_};
}

Carry UpdateRule::carry() const {
  return {.of_error = renewal_ * (1 - noise_left_in_weights / merge().pull),
          .of_sum = renewal_ * (1 / gain_of_lead_ - 1 / gain_),
          .of_residual = 1 - renewal_};
}

// A mean arrives about a third of a period late, and correcting its errors takes another period.
// Most of a short run still averages.
bool saves_work_for_the_end(std::uint64_t position, std::uint64_t last_position, double period) {
  const auto last = static_cast<double>(last_position);
  const double saved = std::min(std::max(4 * period / 3, steps_of_correction), last / 8);
  return last > 0 && static_cast<double>(position) >= last - saved;
}

}  // namespace moshpit
