#include "peer/health_log.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

void add_rounds(RoundTotals& sum, const RoundTotals& more) {
  sum.rounds += more.rounds;
  sum.complete += more.complete;
  sum.matching += more.matching;
  sum.reducing += more.reducing;
}

RoundTotals totals_of(const RoundReport& round) {
  const bool is_complete = round.outcome == RoundOutcome::averaged && round.lost.empty() &&
                           round.view.count() == round.members.size();
  return {1, is_complete ? 1U : 0U, round.matching, round.reducing};
}

// Some peers wait for a late one in the first round of a step, and the rest in later ones.
std::optional<Duration> matching_if_complete(const StepReport& step) {
  RoundTotals sum;
  for (const RoundReport& round : step.rounds) add_rounds(sum, totals_of(round));
  if (sum.complete < sum.rounds) return std::nullopt;
  return sum.matching / std::ssize(step.rounds);
}

// The data of a member that fell silent never came, so all idle time of the round is its share.
std::vector<AwaitedPeer> awaited_in(const RoundReport& round) {
  std::vector<AwaitedPeer> awaited;
  for (std::size_t i = 0; i < round.traffic.size(); ++i) {
    const auto lost = std::ranges::find(round.lost, round.members[i], &LostPeer::peer);
    const bool fell_silent = lost != round.lost.end() && lost->reason == LossReason::silent;
    const Duration idle = fell_silent ? round.phases.waiting : Duration{0};
    const Duration waited = std::max(round.traffic[i].waited, idle);
    if (waited > Duration{0}) awaited.push_back({round.members[i].leading(), waited});
  }
  return awaited;
}

// Members that finish a round hold the same mean (R2). Where that is a mean of changes, the review
// has compared the replicas themselves.
bool ends_in_agreement(const StepOutcome& outcome) {
  bool has_mean = false;
  for (const RoundReport& round : outcome.report.rounds) {
    if (round.outcome != RoundOutcome::alone) has_mean = round.outcome == RoundOutcome::averaged;
  }
  const Review* review = outcome.review.get();
  const bool differs = review && (review->is_ahead || review->is_behind || review->needs_state);
  return has_mean && !differs;
}

}  // namespace

void HealthLog::step_ended(const StepOutcome& outcome, bool has_company) {
  if (outcome.report.rounds.empty()) return;
  // The first peer of a run may train alone for long, and nothing is wrong with that.
  if (has_company && !had_company_) {
    had_company_ = true;
    recent_.clear();
    steps_apart_ = 0;
  }
  const auto matching = matching_if_complete(outcome.report);
  for (const RoundReport& round : outcome.report.rounds) {
    const auto group = static_cast<std::uint32_t>(std::max<std::size_t>(round.members.size(), 1));
    recent_.push_back({totals_of(round), group, awaited_in(round), matching});
    add_rounds(total_, recent_.back().totals);
    if (recent_.size() > PeerHealth::recent_rounds) recent_.pop_front();
  }
  steps_apart_ = ends_in_agreement(outcome) ? 0 : steps_apart_ + 1;
  if (!outcome.review || !outcome.review->provenance.tempo) return;
  cadence_ = cadence_for(outcome.review->provenance.tempo->costs);
  position_ = outcome.review->provenance.tempo->position;
}

void HealthLog::checkpoint_saved(std::uint64_t step, Time now) {
  checkpoint_time_ = now;
  checkpoint_step_ = step;
}

void HealthLog::note_loss(double loss, Time now) {
  constexpr double seconds_remembered = 10;
  if (loss == 0 || !std::isfinite(loss)) return;
  const double since = loss_count_ > 0 ? seconds(now - loss_time_) : 0;
  const double kept = std::exp(-since / seconds_remembered);
  loss_sum_ = kept * loss_sum_ + loss;
  loss_count_ = kept * loss_count_ + 1;
  loss_time_ = now;
}

PeerHealth HealthLog::health(Time now) const {
  PeerHealth health;
  health.total = total_;
  health.steps_apart = steps_apart_;
  std::map<std::uint64_t, Duration> waits;
  std::vector<Duration> matchings;
  for (const LoggedRound& round : recent_) {
    add_rounds(health.recent, round.totals);
    if (round.step_matching) matchings.push_back(*round.step_matching);
    health.largest_group = std::max(health.largest_group, round.group);
    for (const AwaitedPeer& one : round.awaited) waits[one.peer] += one.waited;
  }
  std::ranges::sort(matchings);
  if (!matchings.empty()) health.usual_matching = matchings[(matchings.size() - 1) / 2];
  for (const auto& [peer, waited] : waits) health.awaited.push_back({peer, waited});
  std::ranges::stable_sort(health.awaited, std::greater(), &AwaitedPeer::waited);
  health.awaited.resize(std::min(health.awaited.size(), PeerHealth::most_listed));
  if (checkpoint_time_) health.checkpoint_age = now - *checkpoint_time_;
  health.checkpoint_step = checkpoint_step_;
  health.cadence = cadence_;
  health.position = position_;
  health.usual_loss = loss_count_ > 0 ? loss_sum_ / loss_count_ : 0;
  return health;
}

}  // namespace moshpit
