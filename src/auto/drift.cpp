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
// and other classes up to 0.9. A correction ends below half of this.
constexpr double persistence_of_drift = 0.25;
// So many make the noise of the sketches small beside that.
constexpr double windows_remembered = 10;
// Differences of less than this share of the group's step count less.
constexpr double small_difference = 0.5;
// With more, D feeds the oscillations of an optimizer near the edge of stability.
constexpr double renewal_of_drift = 0.3;
// These are in periods. A partial pull and one bit leave some of the drift in W at all times.
constexpr double lasting_advance = 0.75;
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

void Drift::observe(const ChangeSketch& change, std::uint64_t steps, const Stride& group) {
  if (group.steps <= 0) return;
  if (steps > 0) steps_of_turn_ = usual_steps_.add(static_cast<double>(steps));
  for (std::size_t i = 0; i < change.size(); ++i) {
    window_.own[i] += change[i];
    window_.of_group[i] += group.change[i];
  }
  window_.steps += static_cast<float>(steps);
  window_.steps_of_group += group.steps;
  if (window_.steps >= steps_of_a_window) end_window();
}

void Drift::end_window() {
  const auto [own, of_group, steps, steps_of_group] = std::exchange(window_, {});
  ChangeSketch apart{};
  for (std::size_t i = 0; i < apart.size(); ++i)
    apart[i] = own[i] / steps - of_group[i] / steps_of_group;
  const double small = small_difference / steps_of_group;
  const double squares = std::max(std::sqrt(dot(apart, apart) * dot(earlier_, earlier_)),
                                  small * small * dot(of_group, of_group));
  const double persistence =
      persistence_.add(squares > 0 ? dot(apart, earlier_) / squares : 0, windows_remembered);
  is_measured_ = persistence > persistence_of_drift / (is_measured_ ? 2 : 1);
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
  return {true, advance_after(pulls ? steps_unsent : steps_), pulls ? renewal_of_drift : 0};
}

void Drift::pass_ended(const DriftOrder& order, std::uint64_t steps_unsent) {
  is_kept_ = order.is_kept;
  if (order.renewal > 0) steps_ = steps_unsent;
}

}  // namespace moshpit
