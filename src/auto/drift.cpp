#include "auto/drift.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/norms.hpp"
#include "base/wide_vectors.hpp"

namespace moshpit {
namespace {

// Windows with one between them are far enough apart that an optimizer's momentum does not make
// their noise alike.
constexpr float steps_of_a_window = 16;
// The cosine between a window's difference from the group and the earlier ones. Noise gives less,
// and other classes up to 0.9. Half of this is enough to go on with a correction, or to
// begin one beside peers that drift, because the differences from a mean add up to zero.
constexpr double persistence_of_drift = 0.25;
// So many make the noise of the sketches small beside that.
constexpr double windows_remembered = 10;
// Differences of less than this share of the group's step count less. So do those that are as small
// beside the rounded means, which are longer while the anchor catches up with the peers, because D
// would then learn mostly their rounding errors.
constexpr double small_difference = 0.5;
// With more, D feeds the oscillations of an optimizer near the edge of stability. It begins as the
// plain mean of its pulls, because a running mean from zero would be too short for five periods.
constexpr double renewal_of_drift = 0.3;
// These are in periods. A partial pull and one bit leave some of the drift in W at all times,
// which is 0.8 periods or more, and D is too short by what noise does not confirm.
constexpr double lasting_advance = 1.2;
// D says little about a longer time without averages.
constexpr double longest_advance = 3;

}  // namespace

void add_drift(double factor, std::span<const float> drift, std::span<float> weights) {
  with_wide_vectors([drift, weights, times = static_cast<float>(factor)] {
    for (std::size_t i = 0; i < drift.size(); ++i)
      weights[i] += (weights[i] == 0 ? 0 : times) * drift[i];
  });
}

void renew_drift(double renewal, std::span<const float> latest, std::span<float> drift) {
  const double confirmed = quick_dot(latest, drift) / quick_dot(drift, drift);
  const auto kept =
      static_cast<float>(confirmed > 0 ? (1 - renewal) * std::min(confirmed, 1.0) : 0);
  for (std::size_t i = 0; i < drift.size(); ++i)
    drift[i] = kept * drift[i] + static_cast<float>(renewal) * latest[i];
}

void Drift::observe(const ChangeSketch& change, std::uint64_t steps, const Tempo& group,
                    double squares_of_mean) {
  if (group.stride.steps <= 0) return;
  if (steps > 0) steps_of_turn_ = usual_steps_.add(static_cast<double>(steps));
  for (std::size_t i = 0; i < change.size(); ++i) {
    window_.own[i] += change[i];
    window_.of_group[i] += group.stride.change[i];
  }
  window_.steps += static_cast<float>(steps);
  window_.steps_of_group += group.stride.steps;
  window_.squares_of_means += squares_of_mean;
  if (window_.steps >= steps_of_a_window) end_window();
  const bool is_likely = is_measured_ || group.drifts;
  is_measured_ = persistence_.value() > persistence_of_drift / (is_likely ? 2 : 1);
}

void Drift::end_window() {
  const auto [own, of_group, steps, steps_of_group, squares_of_means] = std::exchange(window_, {});
  ChangeSketch apart{};
  for (std::size_t i = 0; i < apart.size(); ++i)
    apart[i] = own[i] / steps - of_group[i] / steps_of_group;
  const double small = small_difference / steps_of_group;
  const double squares =
      std::max(std::sqrt(dot(apart, apart) * dot(earlier_, earlier_)),
               small * small * std::max(dot(of_group, of_group), squares_of_means));
  // The second window has no earlier one either. Its zero halves the first cosine, which is noisy.
  if (previous_ != ChangeSketch() || earlier_ != ChangeSketch())
    persistence_.add(squares > 0 ? dot(apart, earlier_) / squares : 0, windows_remembered);
  const float share = earlier_ == ChangeSketch() ? 1 : 0.5F;
  for (std::size_t i = 0; i < apart.size(); ++i)
    earlier_[i] = std::lerp(earlier_[i], previous_[i], share);
  previous_ = apart;
}

double Drift::advance_after(std::uint64_t steps) const {
  return std::min(lasting_advance + static_cast<double>(steps) / steps_of_turn_, longest_advance);
}

DriftOrder Drift::order(bool pulls, std::uint64_t steps_unsent) const {
  if (!is_measured_ || !(pulls || is_kept_)) return {};
  return {true, advance_after(pulls ? steps_unsent : steps_),
          pulls ? std::max(renewal_of_drift, 1 / (pulls_in_drift_ + 1)) : 0};
}

void Drift::pass_ended(const DriftOrder& order, std::uint64_t steps_unsent) {
  is_kept_ = order.is_kept;
  if (!is_kept_) pulls_in_drift_ = 0;
  if (order.renewal == 0) return;
  steps_ = steps_unsent;
  ++pulls_in_drift_;
}

}  // namespace moshpit
