#include "average/verdict.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/norms.hpp"

namespace moshpit {
namespace {

// Replicas agree if they are closer than so many of their recent steps are long. In one group all
// get the same bytes, and only different hardware rounds them apart. On a grid with holes each
// group has a slightly different mean at every step.
constexpr double rounding_apart = 0.01;
constexpr double mixing_apart = 4;

// Stale members together may pull a mean back by this part of a step.
constexpr double greatest_setback = 0.5;

// The norms of a member that is at most so many steps behind are still a good measure.
constexpr double recent_steps = 8;

// A member that has seen fewer rounds, such as one that has just joined and still warms up, does
// not know what is usual. It cannot overrule one that does.
constexpr std::uint64_t enough_history = 8;

// The usual norm forgets slowly, so that a peer with new data is no outlier in a run that has
// converged.
constexpr double usual_decay = 0.99;

// With other optimizer settings and steps of over so many times the others', a member's weight is
// inverse to their variance.
constexpr double similar_steps = 1.5;

// Of those above 0. With an even number it is the larger of the middle two, so that of two members
// the one with the smaller norms does not set the measure.
Magnitude median_of(std::vector<Magnitude> all) {
  std::erase_if(all, [](const Magnitude& one) { return one.norm <= 0; });
  if (all.empty()) return {};
  std::ranges::sort(all, {}, [](const Magnitude& one) { return std::pair(one.norm, one.scale); });
  return all[all.size() / 2];
}

// An anchor of auto mode moves by a whole update while its peer is alone, which can be many times
// the mean of a large fleet.
double usual_norm(const Provenance& member, std::size_t gauge, double scale) {
  const double usual = allowed_by(member.gauges[gauge].usual, scale);
  if (gauge != movement_gauge || !member.tempo) return usual;
  return std::max(usual, member.gauges[update_gauge].usual.norm);
}

struct References {
  double of_group = 0;
  double of_run = 0;
};

// The members that have just done as much are the best measure. Older norms and those of much
// staler members may be from another phase of training, so they allow the square of the factor.
// They also catch an update when nobody else is there, or when everybody's is broken at once.
References references_for(std::span<const Provenance> members, std::size_t suspect,
                          std::size_t gauge, double step_work) {
  const Gauge& own = members[suspect].gauges[gauge];
  std::vector<Magnitude> current;
  std::vector<Magnitude> older;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (i == suspect || !members[i].has_state) continue;
    const Gauge& other = members[i].gauges[gauge];
    const bool defers =
        members[i].history < enough_history && members[suspect].history >= enough_history;
    const double usual = usual_norm(members[defers ? suspect : i], gauge, own.now.scale);
    const double allowed = std::max(usual, allowed_by(other.now, own.now.scale));
    const bool is_current =
        other.now.norm > 0 &&
        steps_behind(members[i].work, members[suspect].work, step_work) <= recent_steps;
    (is_current ? current : older).push_back({allowed});
    if (is_current && gauge == update_gauge) older.push_back({usual});
  }
  double of_run = median_of(older).norm;
  if (of_run == 0 && gauge != movement_gauge) of_run = allowed_by(own.usual, own.now.scale);
  return {median_of(current).norm, of_run};
}

std::optional<Excess> excess_of(std::span<const Provenance> members, std::size_t suspect,
                                std::size_t gauge, double step_work, double factor) {
  const auto [of_group, of_run] = references_for(members, suspect, gauge, step_work);
  // Second moments grow with the square of the gradients, and parameters grow throughout a run.
  const bool is_of_a_step =
      gauge == update_gauge || (gauge == movement_gauge && members[suspect].sketch);
  const double limit = is_of_a_step ? factor : factor * factor;
  const double norm = members[suspect].gauges[gauge].now.norm;
  if (of_group > 0 && norm > limit * of_group) return Excess{gauge, norm / of_group};
  if (of_run > 0 && norm > limit * limit * of_run) return Excess{gauge, norm / of_run};
  return std::nullopt;
}

void find_outliers(std::span<const Provenance> members, double factor, GroupVerdict& verdict) {
  for (std::size_t i = 0; i < members.size(); ++i) {
    std::optional<Excess>& outlier = verdict.members[i].outlier;
    for (const std::size_t gauge : {movement_gauge, update_gauge, estimates_gauge}) {
      if (outlier || !members[i].has_state) break;
      outlier = excess_of(members, i, gauge, verdict.step_work, factor);
    }
  }
}

double share_of_update(double ratio, const Influence& influence) {
  const double of_steps = similar_steps / std::max(similar_steps, influence.odd_step_ratio);
  return std::min(influence.limit / std::max(influence.limit, ratio), of_steps * of_steps);
}

// The run's last average has no tempo, and the peer's steps before it were not judged.
double tolerated_ratio(const Provenance& member, const Influence& influence) {
  if (!is_on_probation(member.strikes)) return influence.has_odd_setup ? influence.limit : HUGE_VAL;
  return influence.has_odd_setup && !member.tempo ? 0 : std::sqrt(influence.limit);
}

// Other data may explain an update beyond the limit, or even an outlier, so it only counts less.
// Other optimizer settings explain it better, and it is left out.
void bound_influence(std::span<const Provenance> members, double factor, GroupVerdict& verdict) {
  bool has_sound_update = false;  // without one, less weight bounds nothing
  for (std::size_t i = 0; i < members.size(); ++i)
    has_sound_update |= !verdict.members[i].outlier && members[i].gauges[update_gauge].now.norm > 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    MemberVerdict& one = verdict.members[i];
    const Influence influence = influence_of(members, i);
    if (influence.limit == 0) continue;
    const double norm = members[i].gauges[update_gauge].now.norm;
    auto [usual, of_run] = references_for(members, i, update_gauge, verdict.step_work);
    const bool is_excused = one.outlier && one.outlier->gauge == update_gauge && usual > 0 &&
                            has_sound_update && norm < influence.explicable_norm;
    if (is_excused) one.outlier = excess_of(members, i, estimates_gauge, verdict.step_work, factor);
    if (is_excused && of_run > 0) usual = std::min(usual, factor * of_run);  // most may be outliers
    if (usual > 0) usual = std::max(usual, influence.harmless_norm);
    one.batch_share = influence.batch_share;
    one.norm_limit = influence.limit * usual;
    one.update_ratio = std::max(usual > 0 ? norm / usual : 0, influence.odd_step_ratio);
    one.update_share = share_of_update(one.update_ratio, influence);
    if (!one.outlier && one.update_ratio > tolerated_ratio(members[i], influence))
      one.outlier = Excess{update_gauge, one.update_ratio};
    if (one.update_ratio > 0) one.conduct = Conduct::normal;
    if (is_excused || one.update_ratio > influence.limit) one.conduct = Conduct::beyond_limit;
    if (one.outlier && one.outlier->gauge == update_gauge) one.conduct = Conduct::outlier;
  }
}

// A broken change says nothing against the state from which it was computed.
bool has_sound_state(const Provenance& member, const MemberVerdict& verdict, Averaged what) {
  if (!member.has_state) return false;
  return !verdict.outlier || (what == Averaged::change && verdict.outlier->gauge == update_gauge);
}

void compare_states(std::span<const Provenance> members, const VerdictRules& rules,
                    GroupVerdict& verdict) {
  const Provenance* best = nullptr;
  double movement = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!has_sound_state(members[i], verdict.members[i], rules.what)) continue;
    if (best == nullptr || members[i].work > best->work) best = &members[i];
    movement = std::max(movement, members[i].gauges[movement_gauge].now.norm);
  }
  if (best == nullptr) return;
  verdict.best_work = best->work;
  const double tolerance = movement * (rules.grid_dimensions == 1 ? rounding_apart : mixing_apart);
  for (std::size_t i = 0; i < members.size(); ++i) {
    const Provenance& member = members[i];
    MemberVerdict& one = verdict.members[i];
    one.missed = steps_behind(member.work, best->work, verdict.step_work);
    if (!has_sound_state(member, one, rules.what)) continue;
    const double apart =
        member.sketch && best->sketch ? distance_between(*member.sketch, *best->sketch) : 0;
    const bool agrees = apart <= tolerance;
    one.is_in_line = agrees && one.missed == 0;
    one.gives_state = one.is_in_line || member.work >= best->work;
  }
}

// A slow device is always some steps behind, with little weight, and loses none of it here.
void assign_weights(std::span<const Provenance> members, Averaged what, GroupVerdict& verdict) {
  const auto is_stale = [&](std::size_t i) {
    return verdict.members[i].missed > 0 && !(what == Averaged::change && members[i].is_mean);
  };
  double fresh_weight = 0;
  double setback = 0;
  for (std::size_t i = 0; i < members.size(); ++i) {
    MemberVerdict& one = verdict.members[i];
    const bool is_replica = what == Averaged::state && members[i].sketch;
    if (!members[i].has_state || one.outlier || (is_replica && !one.gives_state)) continue;
    one.factor = one.batch_share * one.update_share;
    if (is_stale(i)) setback += one.factor * members[i].weight * one.missed;
    if (!is_stale(i)) fresh_weight += one.factor * members[i].weight;
  }
  if (fresh_weight == 0 || setback <= greatest_setback * fresh_weight) return;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (is_stale(i)) verdict.members[i].factor *= greatest_setback * fresh_weight / setback;
  }
}

}  // namespace

// Groups estimate the work of a step differently, so a step counts as missed from three quarters
// on.
double steps_behind(double work, double best_work, double step_work) {
  if (work >= best_work) return 0;
  return step_work > 0 ? std::floor((best_work - work) / step_work + 0.25) : 1;
}

GroupVerdict verdict_on(std::span<const Provenance> members, const VerdictRules& rules) {
  GroupVerdict verdict;
  verdict.members.resize(members.size());
  for (const Provenance& member : members) {
    verdict.step_work = std::max(verdict.step_work, member.step_work);
  }
  if (verdict.step_work == 0) {  // right after a resume
    for (const Provenance& member : members) verdict.step_work += member.weight;
  }
  if (rules.outlier_factor > 0) {
    find_outliers(members, rules.outlier_factor, verdict);
    bound_influence(members, rules.outlier_factor, verdict);
  }
  compare_states(members, rules, verdict);
  assign_weights(members, rules.what, verdict);
  return verdict;
}

Magnitude usual_after(std::span<const Provenance> members, const GroupVerdict& verdict,
                      std::size_t self, std::size_t gauge, double outlier_factor) {
  std::vector<Magnitude> now;
  std::vector<Magnitude> before;
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!members[i].has_state || verdict.members[i].outlier) continue;
    now.push_back(members[i].gauges[gauge].now);
    before.push_back(members[i].gauges[gauge].usual);
  }
  const Magnitude typical = median_of(now);
  Magnitude usual = median_of(before);
  if (usual.norm == 0) usual = members[self].gauges[gauge].usual;
  if (typical.norm > 0) {
    usual.norm *= usual_decay;
    return typical.norm > usual.norm ? typical : usual;
  }
  // Nobody contradicts this peer. If its norms stay so large, training itself has changed.
  const std::optional<Excess>& outlier = verdict.members[self].outlier;
  if (outlier && outlier->gauge == gauge) usual.norm *= outlier_factor;
  return usual;
}

}  // namespace moshpit
