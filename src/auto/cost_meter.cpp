#include "auto/cost_meter.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/codec_traits.hpp"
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

void CostMeter::exchanged(Duration took, std::size_t handed_over) {
  copied_ += took;
  handed_over_ += static_cast<double>(handed_over);
  if (handed_over_ < fragments_) return;
  copying_.add(seconds(std::exchange(copied_, {})) * fragments_ / std::exchange(handed_over_, 0));
}

// The member that has left may have set the pace. The groups of a grid change all the time.
void CostMeter::follow_group(const RoundReport& round) {
  steps_with_old_costs_ = std::max(0, steps_with_old_costs_ - 1);
  if (round.outcome != RoundOutcome::averaged || round.grid.dimensions() > 1) return;
  if (round.members.size() >= std::exchange(members_, round.members.size())) return;
  forget_group();
  steps_with_old_costs_ = 2;  // this one, and the one that overlaps with it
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
  double per_byte = std::numeric_limits<double>::max();
  double bytes = 0;
  for (const RoundReport& round : outcome.report.rounds) {
    if (round.outcome != RoundOutcome::averaged) continue;
    const auto moved = static_cast<double>(std::max(round.bytes_sent, round.bytes_received));
    const double took = sending_time(seconds(round.reducing), round_trips_.least());
    if (moved > 0) per_byte = std::min(per_byte, took / moved);
    bytes += moved;
    computing += round.phases.codec + round.phases.sum;
  }
  computing_.add(has_free_core_ ? 0 : fragments_ * seconds(computing));
  if (bytes == 0) return;
  // A slower round on a grid shows the link of another member, which reports that itself.
  double sending = per_byte * bytes;
  // A limiter lets short bursts pass at full speed.
  if (review.bandwidth_limit > 0) sending = std::max(sending, bytes / review.bandwidth_limit);
  const double whole = seconds(outcome.report.duration) + between_steps;
  const double bits = bits_per_value(review.provenance.tempo->codec);
  steps_.add(whole);
  latency_.add(fragments_ * std::max(0.0, whole / (review.can_overlap ? 2 : 1) - sending));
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
