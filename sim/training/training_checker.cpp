#include "sim/training/training_checker.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <fmt/format.h>
#include <numbers>
#include <utility>

#include "codec/codec.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;
using Fault = TrainingFault::Kind;

// Peers that were cut off find each other again by probing.
constexpr Duration reunion_takes = 15s;
// No absence begins earlier.
constexpr Duration first_absence = 4s;

// A healthy run of auto mode makes a round in less than this, on the slowest links of a trial too.
constexpr Duration usual_round = 500ms;
// All rounds together may take so much longer for each trouble (docs/internals/rejoining.md).
constexpr Duration delay_of_a_trouble = 10s;

// From a partition's end until every fragment is merged.
constexpr Duration merge_takes = 10s;

// In one group all peers hold the same bytes. On a grid with holes a peer may meet only one other,
// and keeps much of its own period, which moves a learnt parameter by up to 0.8.
constexpr double rounding_error = 1e-5;
constexpr double mixing_error = 1;

// As a part of the largest value in a block. A round rounds the contributions, then their mean.
double error_of_a_round(Codec codec) { return 2 * encoding_error(codec, 1, 1); }

// What all members' residuals can sum to, if a step moves the counter by `moved`; both are
// weighted. A block's largest value is at most the member's part of the counter's move, of the
// residuals that the step leaves, and of those that it finds: R <= error * (moved + 2 R).
//
// Auto mode may use one bit, which sends the larger of the two values and keeps the other. So a
// peer keeps at most one move, and a site's deputy and an owner about as much each. Without error
// feedback, half a move is lost in every step.
double largest_residual(const TrialPlan& plan, double moved) {
  const RunPlan& run = plan.run;
  if (run.mode == TrainingMode::automatic) return (plan.sites.empty() ? 2 : 3) * moved;
  const double error = error_of_a_round(run.codec);
  return error * moved / (1 - 2 * error);
}

double largest_difference(const ProbeModel::Parameters& one, const ProbeModel::Parameters& other) {
  double largest = 0;
  for (std::size_t i = 0; i < one.size(); ++i) {
    largest = std::max(largest, std::abs(double{one[i]} - other[i]));
  }
  return largest;
}

}  // namespace

TrainingChecker::TrainingChecker(TrialPlan plan) : plan_(std::move(plan)) {
  for (std::size_t peer = 0; peer < plan_.peers; ++peer) {
    if (plan_.has(Fault::kill, peer)) continue;
    survivors_.insert(peer);
    if (!plan_.has_slow_link(peer)) members_.insert(peer);
  }
  while (plan_.has(Fault::kill, witness_) || plan_.has(Fault::freeze, witness_)) ++witness_;
}

bool TrainingChecker::is_healthy(std::size_t peer) const {
  return !plan_.has(Fault::broken, peer) && !plan_.has(Fault::huge_batch, peer);
}

double TrainingChecker::batches_of_a_step() const {
  return static_cast<double>(plan_.peers * TrialPlan::period);
}

void TrainingChecker::step_began(std::size_t peer, Duration now, const Parameters& before,
                                 const Parameters& after) {
  began_[peer] = now;
  const double lost = ProbeModel::counted(before) - ProbeModel::counted(after);
  if (is_healthy(peer) && lost > 0.5) {
    findings_.add("T5", fmt::format("peer {} threw away {:.0f} good batches", peer, lost));
  }
}

void TrainingChecker::step_settled(std::size_t peer, const StepReport& report,
                                   const Settled& settled) {
  if (plan_.has_slow_link(peer)) return check_change(peer, settled);
  note_delay(peer, report, settled.now);
  Visit visit{began_[peer], 0, true, settled.shared};
  for (const RoundReport& round : report.rounds) {
    visit.largest_group = std::max(visit.largest_group, round.view.count());
    const auto refused = std::ranges::find(round.lost, LossReason::refused, &LostPeer::reason);
    if (refused != round.lost.end())
      findings_.add("T2", fmt::format("peer {} refused a member that {}", peer, refused->sentence));
    visit.has_one_dimension = round.grid.dimensions() == 1;
    for (std::size_t i = 0; i < round.members.size(); ++i) {
      if (round.view[i]) visit.met.push_back(round.members[i]);
    }
  }
  if (report.rounds.size() == 1 && !report.rounds[0].chunks.empty()) {
    const ChunkReport& chunk = report.rounds[0].chunks[0];
    const std::size_t contributors = chunk.contributors.count();
    const bool has_all = contributors == survivors_.size();
    if (has_all) visit.weight = chunk.mean_weight * static_cast<double>(contributors);
  }
  steps_[report.step][peer] = visit;
  check_change(peer, settled);
  if (plan_.run.mode == TrainingMode::outer && fragment_at(plan_.run, report.step) == 0) {
    shared_when_alone_.erase(peer);
    if (visit.largest_group <= 1) {
      shared_when_alone_[peer] = ProbeModel::counted(settled.shared.value());
    }
  }
}

void TrainingChecker::exchanged(std::size_t peer, const Settled& change, bool optimizer_was_reset) {
  check_change(peer, change);
  if (optimizer_was_reset && is_healthy(peer)) {
    findings_.add(
        "T5", fmt::format("peer {} threw away its work at {:.2f} s", peer, seconds(change.now)));
  }
}

// Sides of a and b peers count a and b batches in a step, and merge to their weighted mean. That is
// below a by the share b (a - b) / (a (a + b)), which is at most 3 - 2 sqrt(2).
double TrainingChecker::share_lost_in_merge() const {
  const bool is_split =
      std::ranges::count(plan_.faults, Fault::partition, &TrainingFault::kind) > 0;
  return plan_.run.mode == TrainingMode::automatic && is_split ? 3 - 2 * std::numbers::sqrt2 : 0;
}

void TrainingChecker::weights_were_sent(Duration now) {
  if (is_closing_ || now < first_absence) return;
  findings_.add("T9", fmt::format("weights were sent in fp32 at {:.2f} s", seconds(now)));
}

void TrainingChecker::check_change(std::size_t peer, const Settled& change) {
  if (!is_healthy(peer)) return;
  if (change.after[ProbeModel::canary] != 0) {
    findings_.add("T4", fmt::format("a bad update moved peer {} by {:.3g} at {:.2f} s", peer,
                                    change.after[ProbeModel::canary], seconds(change.now)));
  }
  // The counter only estimates the work of peers that train apart, so a part of that is granted.
  const double before = ProbeModel::counted(change.before);
  if (change.now < first_absence) counted_before_faults_[peer] = before;
  // Until a slow link has left the rounds, their period is longer than the trial's second.
  const bool has_slow_link = plan_.has(Fault::slow_link, plan_.peers - 1);
  const double periods = 1.5 + (has_slow_link ? seconds(delays_[peer]) + 1 : 0);
  const double granted = periods * batches_of_a_step() +
                         (0.1 + share_lost_in_merge()) * (before - counted_before_faults_[peer]);
  const double after = ProbeModel::counted(change.after);
  // An outer peer that met nobody can have several periods of work that were never in the model.
  const auto alone = shared_when_alone_.find(peer);
  const bool lost_only_local_work = alone != shared_when_alone_.end() && after >= alone->second;
  if (before - after > granted && !lost_only_local_work && !plan_.has_slow_link(peer)) {
    findings_.add("T1", fmt::format("peer {} went back from {:.0f} batches to {:.0f} at {:.2f} s",
                                    peer, before, after, seconds(change.now)));
  }
}

void TrainingChecker::finished(std::size_t peer, std::optional<Parameters> parameters) {
  ends_[peer] = parameters;
}

std::vector<Finding> TrainingChecker::conclude() {
  if (!plan_.oversleeper) check_meetings();
  if (plan_.run.mode != TrainingMode::moshpit_sgd) check_error_feedback();
  if (plan_.run.mode == TrainingMode::automatic) check_delays();
  check_ends();
  return findings_.all();
}

// The two sides of a partition can be at the same step, each in groups of its own.
bool TrainingChecker::groups_are_connected(const Step& step) {
  std::set<PeerId> reached;
  const auto is_reached = [&](const PeerId& peer) { return reached.contains(peer); };
  for (std::optional<std::size_t> before; before != reached.size();) {
    before = reached.size();
    for (const auto& [peer, visit] : step) {
      const bool joins = reached.empty() || std::ranges::any_of(visit.met, is_reached);
      if (joins && visit.largest_group > 1) reached.insert(visit.met.begin(), visit.met.end());
    }
  }
  return std::ranges::all_of(step, [&](const auto& one) {
    return one.second.largest_group <= 1 || std::ranges::any_of(one.second.met, is_reached);
  });
}

// On a grid of several dimensions a peer may be alone in its row and column, but few are.
bool TrainingChecker::all_met(const Step& step) const {
  const std::set<std::size_t>& peers = members_;
  const bool fit_into_one = plan_.fits_one_group(peers.size());
  const auto met = static_cast<std::size_t>(std::ranges::count_if(peers, [&](std::size_t peer) {
    const auto visit = step.find(peer);
    return visit != step.end() && visit->second.largest_group >= (fit_into_one ? peers.size() : 2);
  }));
  return met == peers.size() || (!fit_into_one && 4 * met >= 3 * peers.size());
}

void TrainingChecker::check_meetings() {
  if (survivors_.size() < 2) return;
  const Duration calm = plan_.calm_from();
  std::uint64_t together = 0;
  for (const auto& [number, step] : steps_) {
    const Duration began =
        (step.contains(witness_) ? step.at(witness_) : step.begin()->second).began;
    if (began < calm || number >= plan_.run.steps) continue;
    const bool may_be_apart = together == 0 && calm > 0s && began < calm + reunion_takes;
    if (all_met(step) && (!may_be_apart || groups_are_connected(step))) {
      if (++together > plan_.run.fragments) check_agreement(number, step);
    } else if (!may_be_apart) {
      findings_.add("T2", fmt::format("not all peers met in step {}, {:.1f} s after the faults",
                                      number, seconds(began - calm)));
    }
  }
}

void TrainingChecker::check_agreement(std::uint64_t number, const Step& step) {
  const auto met_twice = [&](std::size_t peer) {
    return std::ranges::all_of(std::array{number - plan_.run.fragments, number},
                               [&](std::uint64_t one) {
                                 const auto visit = steps_[one].find(peer);
                                 return visit != steps_[one].end() &&
                                        visit->second.largest_group > 1 && visit->second.shared;
                               });
  };
  if (!met_twice(witness_)) return;
  ++steps_compared_;
  const Visit& first = step.at(witness_);
  // Each of a grid's two dimensions has a round.
  const double on_a_grid = mixing_error * (1 + 2 * error_of_a_round(plan_.run.codec));
  // After many peers have paused, a step can have one dimension although they need several groups.
  const bool is_one_group = first.has_one_dimension && plan_.fits_one_group(survivors_.size());
  const double granted = is_one_group ? rounding_error : on_a_grid;
  for (const auto& [peer, visit] : step) {
    if (!met_twice(peer) || plan_.has(Fault::broken, peer)) continue;
    const double difference = largest_difference(*visit.shared, *first.shared);
    const double batches =
        std::abs(ProbeModel::counted(*visit.shared) - ProbeModel::counted(*first.shared));
    if (difference <= granted && batches <= 1.5 * batches_of_a_step()) continue;
    findings_.add("T3",
                  fmt::format("peers {} and {} differ by {:.3g} and {:.0f} batches after step {}",
                              witness_, peer, difference, batches, number));
  }
}

// While all peers contribute, the weighted sum of what was not sent is the difference between their
// residuals at the start and now. A step without one of them may drop its residual.
void TrainingChecker::check_error_feedback() {
  const Visit* previous = nullptr;
  double unsent = 0;
  double moved = 0;  // the most in one step
  for (std::uint64_t number = 1; number < plan_.run.steps; number += plan_.run.fragments) {
    const auto found = steps_[number].find(witness_);
    const bool counts = found != steps_[number].end() && found->second.weight > 0 &&
                        found->second.began >= plan_.calm_from();
    const Visit* const visit = counts ? &found->second : nullptr;
    const Visit* const before = std::exchange(previous, visit);
    if (visit == nullptr || before == nullptr) {
      unsent = 0;
      continue;
    }
    // The residuals of auto mode are parts of the mean, whatever its weight.
    const auto weight_of = [&](const Visit& one) {
      return plan_.run.mode == TrainingMode::automatic ? 1 : one.weight;
    };
    const auto weighted_change = [&](auto measure) {
      return weight_of(*visit) * (measure(visit->shared.value()) - measure(before->shared.value()));
    };
    unsent +=
        weighted_change([ratio = ProbeModel::trickle_ratio_in(plan_.run.mode)](
                            const Parameters& one) { return ProbeModel::unsent(one, ratio); });
    const double least = batches_of_a_step();
    moved = std::max({moved, weighted_change(ProbeModel::counted), weight_of(*before) * least});
    if (plan_.run.codec != Codec::fp32) ++steps_summed_;
    const double granted = 2 * largest_residual(plan_, moved);
    if (std::abs(unsent) <= granted) continue;
    return findings_.add("T7", fmt::format("rounding errors add up to {:.3g} by step {}, but "
                                           "residuals explain at most {:.3g}",
                                           unsent, number, granted));
  }
}

void TrainingChecker::note_delay(std::size_t peer, const StepReport& report, Duration now) {
  const Duration gap = now - averaged_at_.try_emplace(peer, now).first->second;
  averaged_at_[peer] = now;
  delays_[peer] += std::max(Duration{0}, gap - usual_round * std::ssize(report.rounds));
  is_closing_ = is_closing_ || report.step >= plan_.run.steps;
  const bool has_all = now > plan_.calm_from() && report.rounds[0].view.count() >= members_.size();
  if (has_all && ++steps_with_all_[peer] == plan_.run.fragments && !reunited_at_)
    reunited_at_ = now;
}

void TrainingChecker::check_reunion(const TrainingFault& partition) {
  const Duration healed = partition.begins + partition.lasts;
  if (healed != plan_.calm_from() || members_.size() < 2) return;
  if (reunited_at_ && *reunited_at_ <= healed + merge_takes) return;
  findings_.add("T8", reunited_at_ ? fmt::format("the sides took {:.1f} s to merge",
                                                 seconds(*reunited_at_ - healed))
                                   : "the sides never merged");
}

// A slow or pausing device is to cost nothing.
void TrainingChecker::check_delays() {
  Duration granted = 2 * usual_round;
  for (const TrainingFault& fault : plan_.faults) {
    if (fault.kind == Fault::partition) check_reunion(fault);
    const bool is_trouble = fault.kind == Fault::freeze || fault.kind == Fault::kill ||
                            fault.kind == Fault::late_join || fault.kind == Fault::slow_link ||
                            fault.kind == Fault::restart || fault.kind == Fault::partition;
    if (is_trouble) granted += delay_of_a_trouble;
  }
  for (const auto& [peer, delay] : delays_) {
    const bool has_own_fault = std::ranges::count(plan_.faults, peer, &TrainingFault::peer) > 0;
    if (has_own_fault || plan_.speed_of(peer) < 1 || delay <= granted) continue;
    findings_.add("T8",
                  fmt::format("peer {}'s averages were delayed by {:.1f} s", peer, seconds(delay)));
  }
}

void TrainingChecker::check_ends() {
  for (const std::size_t peer : survivors_) {
    if (!ends_.contains(peer)) {
      findings_.add("T6", fmt::format("peer {} never finished", peer));
      continue;
    }
    const std::optional<Parameters>& end = ends_[peer];
    const bool may_fail = plan_.oversleeper == peer && plan_.others_leave;
    if (!end && !may_fail) findings_.add("T6", fmt::format("peer {} failed to finish", peer));
    const std::optional<Parameters>& first = ends_[witness_];
    // Eight closing steps shrink the mixing error to less than this.
    if (end && first && largest_difference(*end, *first) > 1e-2) {
      findings_.add("T6", fmt::format("peers {} and {} finished {:.3g} apart", witness_, peer,
                                      largest_difference(*end, *first)));
    }
  }
}

}  // namespace moshpit::sim
