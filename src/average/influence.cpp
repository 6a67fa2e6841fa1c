#include "average/influence.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/norms.hpp"

namespace moshpit {
namespace {

// Of the weights' norm: a local step of ordinary training. Those of a converged model can be so much
// shorter that new data would never be learnt at their pace.
constexpr double ordinary_step = 1e-3;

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

double size_of_weights(const Provenance& replica) {
  return distance_between(replica.sketch.value_or(Sketch()), Sketch());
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

}  // namespace

// A peer that alone has some of the data comes to rest where its change cancels those of all
// others, so it may be as large as theirs together. A faster peer's is larger as well: while the
// learning rate rises, the slow peers' latest updates were made with a lower one.
Influence influence_of(std::span<const Provenance> members, std::size_t member) {
  const bool is_odd = has_odd_setup(members, members[member].setup);
  const bool shares =
      !is_odd && std::ranges::count(members, members[member].setup, &Provenance::setup) > 1;
  // A run's last average has no tempo, and only members with strikes are still bounded in it.
  if (!members[member].tempo && !members[member].is_mean && members[member].strikes > 0)
    return {std::max(least_influence_limit, static_cast<double>(members.size()) - 1), 1, is_odd,
            shares};
  if (!is_first_contribution(members[member])) return {};
  const Tempo& own = *members[member].tempo;
  std::vector<double> batches;
  std::vector<double> steps;
  for (const Provenance& one : members) {
    if (!is_first_contribution(one) || one.tempo->batch <= 0) continue;
    batches.push_back(one.tempo->batch);
    if (one.tempo->stride.steps > 0) steps.push_back(one.tempo->stride.steps);
  }
  if (own.batch <= 0) return {least_influence_limit, 1, false, shares};
  const double usual_batch = lower_median(batches);
  const auto believed = [&](double batch) {
    return batches.size() > 2 && batch > miscounted_batch_ratio * usual_batch ? usual_batch : batch;
  };
  double others = -1;
  for (const double batch : batches) others += believed(batch) / believed(own.batch);
  const double ordinary = ordinary_step * size_of_weights(members[member]) *
                          members[member].gauges[update_gauge].now.scale;
  const double speed = steps.empty() ? 1 : std::max(1.0, own.stride.steps / lower_median(steps));
  return {std::max(least_influence_limit, others) * std::sqrt(speed),
          believed(own.batch) / own.batch,
          is_odd,
          shares,
          is_odd ? step_ratio(members, members[member], own.stride) : 0,
          shares ? ordinary : 0};
}

bool data_may_explain(const Magnitude& update, const Provenance& replica) {
  return update.norm < update.scale * size_of_weights(replica);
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
