#include "base/influence.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/hash.hpp"
#include "base/norms.hpp"

namespace moshpit {
namespace {

// An optimizer that has a clear direction moves about so many times as far as one in noise.
constexpr double least_influence_limit = 4;

// Of the weights' norm: a local step of ordinary training. Those of a converged model can be so
// much shorter that new data would never be learnt at their pace.
constexpr double ordinary_step = 1e-3;
constexpr double most_ordinary_steps = 25;
// The weights' norm is that of one fragment. An update of twice that is as large as a whole model.
constexpr double largest_healthy_update = 2;

// Two outliers in a row begin a probation, and three periods of normal updates end it.
constexpr std::uint32_t strikes_of_an_outlier = 8;
constexpr std::uint32_t strikes_of_probation = 12;
constexpr std::uint32_t most_strikes = 24;

double lower_median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[(values.size() - 1) / 2];
}

bool is_first_contribution(const Provenance& member) {
  return member.tempo && !member.is_mean && member.has_state;
}

bool has_odd_setup(std::span<const Provenance> members, std::uint32_t own) {
  return own != 0 && std::ranges::any_of(members, [&](const Provenance& other) {
           const auto alike = std::ranges::count(members, other.setup, &Provenance::setup);
           return other.setup != 0 && other.setup != own && 2 * alike > std::ssize(members);
         });
}

// An update also holds leads and rounding errors, and after a dropped one it has none. A stride is
// only the optimizer's work. Its length grows with the steps, or with their root.
double step_ratio(std::span<const Provenance> members, const Provenance& member,
                  const Stride& own) {
  std::vector<double> ratios;
  for (const Provenance& one : members) {
    if (one.setup == member.setup || !one.tempo) continue;
    const Stride& other = one.tempo->stride;
    if (own.steps <= 0 || other.steps <= 0 || other.fastest_length <= 0) continue;
    const double steps = double{own.steps} / other.steps;
    ratios.push_back(double{own.fastest_length} / other.fastest_length /
                     std::max(steps, std::sqrt(steps)));
  }
  return ratios.empty() ? 0 : lower_median(ratios);
}

// A peer that alone has some of the data comes to rest where its change cancels those of all
// others, so it may be as large as theirs together. A faster peer's is larger as well: while the
// learning rate rises, the slow peers' latest updates were made with a lower one.
Influence limit_of(std::span<const Provenance> members, std::size_t member) {
  // A run's last average has no tempo, and only members with strikes are still bounded in it.
  if (!members[member].tempo && !members[member].is_mean && members[member].strikes > 0)
    return {std::max(least_influence_limit, static_cast<double>(members.size()) - 1)};
  if (!is_first_contribution(members[member])) return {};
  const Tempo& own = *members[member].tempo;
  std::vector<double> batches;
  std::vector<double> steps;
  for (const Provenance& one : members) {
    if (!is_first_contribution(one) || one.tempo->batch <= 0) continue;
    batches.push_back(one.tempo->batch);
    if (one.tempo->stride.steps > 0) steps.push_back(one.tempo->stride.steps);
  }
  if (own.batch <= 0) return {least_influence_limit};
  const double usual_batch = lower_median(batches);
  const auto believed = [&](double batch) {
    return batches.size() > 2 && batch > miscounted_batch_ratio * usual_batch ? usual_batch : batch;
  };
  double others = -1;
  for (const double batch : batches) others += believed(batch) / believed(own.batch);
  const double speed = steps.empty() ? 1 : std::max(1.0, own.stride.steps / lower_median(steps));
  return {std::max(least_influence_limit, others) * std::sqrt(speed),
          believed(own.batch) / own.batch};
}

void allow_other_data(const std::optional<Sketch>& anchor, Magnitude update, Influence& influence) {
  const double weights = distance_between(anchor.value_or(Sketch()), Sketch());
  influence.harmless_norm = weights * ordinary_step * std::min(update.scale, most_ordinary_steps);
  influence.explicable_norm = weights * std::min(update.scale, largest_healthy_update);
}

}  // namespace

std::uint16_t setup_of(std::string_view optimizer_settings) {
  if (optimizer_settings.empty()) return 0;
  return static_cast<std::uint16_t>(checksum(as_bytes(optimizer_settings)) | 1U);
}

Influence influence_of(std::span<const Provenance> members, std::size_t member) {
  Influence influence = limit_of(members, member);
  if (influence.limit == 0) return influence;
  const Provenance& own = members[member];
  influence.has_odd_setup = has_odd_setup(members, own.setup);
  if (influence.has_odd_setup) {
    if (own.tempo) influence.odd_step_ratio = step_ratio(members, own, own.tempo->stride);
  } else if (std::ranges::count(members, own.setup, &Provenance::setup) > 1) {
    allow_other_data(own.sketch, own.gauges[update_gauge].now, influence);
  }
  return influence;
}

Influence influence_of_follower(const Provenance& sponsor, std::uint16_t setup, Magnitude update) {
  Influence influence{least_influence_limit};
  if (setup == sponsor.setup) allow_other_data(sponsor.sketch, update, influence);
  return influence;
}

double emphasis_of(std::span<const Provenance> members, std::size_t member, double update_ratio) {
  const Provenance& own = members[member];
  if (own.emphasis <= 1) return std::max<double>(own.emphasis, least_emphasis);
  if (is_on_probation(own.strikes) || has_odd_setup(members, own.setup)) return 1;
  const double room = update_ratio > 0 ? limit_of(members, member).limit / update_ratio : HUGE_VAL;
  return std::clamp(room, 1.0, std::min<double>(own.emphasis, largest_emphasis));
}

// Updates beyond the limit alone never begin a probation: other data can cause them for long.
std::uint32_t strikes_after(std::uint32_t strikes, Conduct conduct) {
  if (conduct == Conduct::outlier) return std::min(strikes + strikes_of_an_outlier, most_strikes);
  if (conduct == Conduct::beyond_limit && strikes + 1 < strikes_of_probation) return strikes + 1;
  return conduct == Conduct::normal && strikes > 0 ? strikes - 1 : strikes;
}

bool is_lasting(std::uint32_t strikes) { return strikes + 1 >= strikes_of_probation; }

bool is_on_probation(std::uint32_t strikes) { return strikes >= strikes_of_probation; }

}  // namespace moshpit
