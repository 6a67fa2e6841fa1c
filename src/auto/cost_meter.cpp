#include "auto/cost_meter.hpp"

#include <algorithm>
#include <utility>

#include "base/codec_traits.hpp"
#include "base/fragments.hpp"
#include "base/provenance.hpp"

namespace moshpit {
namespace {

// A round ends half a round trip after its last result is sent, and no sooner than a whole one
// after its last contribution. Some of the time counts in any case, because 0 would mean unknown.
double sending_time(double round, double round_trip) {
  return std::max(std::min(round - round_trip / 2, 2 * (round - round_trip)), round / 100);
}

}  // namespace

void CostMeter::local_step_ended(Time now) {
  if (latest_local_step_) local_steps_.add(seconds(now - *latest_local_step_));
  longest_local_step_ = std::max(longest_local_step_, now - latest_local_step_.value_or(now));
  latest_local_step_ = now;
}

void CostMeter::training_paused(Clocks clocks) {
  const std::optional<Clocks> began = std::exchange(resumed_, std::nullopt);
  if (!began || clocks.waited < began->waited) return;  // or another thread has taken over
  delayed_ +=
      core_waits_.add(seconds(clocks.now - began->now), seconds(clocks.waited - began->waited));
}

// Other programs delay steps too, and no period helps against that.
void CostMeter::exchanged(Duration took, std::size_t handed_over) {
  copied_ += took;
  handed_over_ += static_cast<double>(handed_over);
  if (handed_over_ < fragments_) return;
  const double handed = std::exchange(handed_over_, 0);
  const double delay = std::exchange(delayed_, 0) * fragments_ / handed;
  copying_.add(seconds(std::exchange(copied_, {})) * fragments_ / handed +
               std::min(delay, working_.median()));
}

// The member that has left may have set the pace.
void CostMeter::follow_group(const RoundReport& round) {
  steps_with_old_costs_ = std::max(0, steps_with_old_costs_ - 1);
  if (round.outcome != RoundOutcome::averaged) return;
  if (round.members.size() >= std::exchange(members_, round.members.size())) return;
  forget_group();
  steps_with_old_costs_ = most_steps_at_once;  // this one, and those that overlap with it
}

void CostMeter::forget_group() {
  sending_ = RecentValues(several);
  steps_ = RecentValues(several);
}

void CostMeter::step_ended(const StepOutcome& outcome, Duration computing) {
  const Review& review = *outcome.review;
  if (review.round_trip > Duration{0}) round_trips_.add(seconds(review.round_trip));
  follow_group(outcome.report.rounds.back());
  const double between_steps = seconds(computing);
  const RoundReport& round = outcome.report.rounds.back();
  const auto bytes = static_cast<double>(std::max(round.bytes_sent, round.bytes_received));
  computing += round.phases.codec + round.phases.sum;
  working_.add(fragments_ * seconds(computing));
  computing_.add(has_free_core_ ? 0 : fragments_ * seconds(computing));
  if (bytes == 0 || round.outcome != RoundOutcome::averaged || review.has_listened) return;
  // A round also waits for other members, which report their links themselves.
  double sending = sending_time(seconds(round.reducing), round_trips_.least());
  // Rounds that take far longer than this member's upload must not make more bits look free.
  if (review.sending > Duration{0})
    sending = std::max(seconds(review.sending), sending / (most_steps_at_once + 1));
  // A limiter lets short bursts pass at full speed.
  if (review.bandwidth_limit > 0) sending = std::max(sending, bytes / review.bandwidth_limit);
  const double whole = seconds(outcome.report.duration) + between_steps;
  const double bits = bits_per_value(review.provenance.tempo->codec);
  steps_.add(whole);
  latency_.add(
      fragments_ *
      std::max(0.0,
               whole / (review.can_overlap ? std::min<double>(fragments_, most_steps_at_once) : 1) -
                   sending));
  sending_.add(fragments_ * sending / bits);
  bytes_.add(fragments_ * bytes / bits);
}

Costs CostMeter::costs() const {
  return {.local_step = local_steps_.median(),
          .copying = copying_.median(),
          .computing = computing_.median(),
          .latency = latency_.median(),
          .sending = sending_.median(),
          .bytes = bytes_.median(),
          .packs_on_device = packs_on_device_};
}

}  // namespace moshpit
