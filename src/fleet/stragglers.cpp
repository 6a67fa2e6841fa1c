#include "fleet/stragglers.hpp"

#include <algorithm>
#include <utility>

#include "base/random.hpp"

namespace moshpit {
namespace {

constexpr std::size_t peers_for_one_dropped = 20;
constexpr double share_of_patient_steps = 0.15;
// So long a slack is for a meeting or a run's end, where a late peer loses more than a turn.
constexpr Duration slack_for_everybody = std::chrono::seconds(1);

}  // namespace

Stragglers::Stragglers(RecentLags& lags, Time now, Duration slack, Duration timeout)
    : lags_(&lags),
      began_(now),
      progress_(now),
      slack_(slack),
      timeout_(timeout),
      usual_lag_(lags.longest()) {
  lags.wait_begins();
}

void Stragglers::hurry_in(std::uint64_t step) {
  hurries_ = slack_ < slack_for_everybody && !Random(step).chance(share_of_patient_steps);
}

void Stragglers::expect(std::uint32_t peer, bool counts) {
  if (peers_.contains(peer)) return;
  peers_.add(peer, counts ? State::counted : State::uncounted);
  ++missing_;
  if (counts) ++counted_missing_;
}

bool Stragglers::awaits(std::uint32_t peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second != State::done;
}

// A peer that was frozen must not make the next waits as long as its absence.
void Stragglers::came(std::uint32_t peer, Time now) {
  if (!awaits(peer)) return;
  if (half_came_) lags_->note(std::min(now - *half_came_, 2 * allowance()));
  if (!half_came_ && is_over(now)) lags_->note(std::min(now - progress_, timeout_ + allowance()));
  progress(now);
  end(peer, true, now);
}

void Stragglers::excuse(std::uint32_t peer, Time now) {
  if (awaits(peer)) end(peer, false, now);
}

void Stragglers::end(std::uint32_t peer, bool has_come, Time now) {
  --missing_;
  if (std::exchange(peers_.at(peer), State::done) == State::counted) {
    --counted_missing_;
    if (has_come) ++counted_here_;
  }
  if (!half_came_ && counted_here_ >= counted_missing_) half_came_ = now;
  if (half_came_ && hurries_ && missing_ <= peers_.size() / peers_for_one_dropped)
    ends_without_last_ = std::min(ends_without_last_, now + slack_ + (now - *half_came_) / 2);
}

// A step with more bytes than the recent ones spreads its arrivals further.
Duration Stragglers::allowance() const {
  return slack_ + std::max(usual_lag_, (half_came_.value_or(began_) - began_) / 2);
}

Time Stragglers::deadline() const {
  if (missing_ == 0) return Time::min();
  return std::min(ends_without_last_, half_came_.value_or(progress_ + timeout_) + allowance());
}

}  // namespace moshpit
