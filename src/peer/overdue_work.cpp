#include "peer/overdue_work.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace moshpit {
namespace {

constexpr Duration always_usual = std::chrono::seconds(10);
constexpr int usual_periods = 3;
// One period may be far too short, as when a step for the whole state follows another at once.
constexpr std::size_t periods_remembered = 3;

}  // namespace

void OverdueWork::arrived(const TimeUse& use, Time now) {
  if (!std::exchange(was_excused_, false) && expected_since_)
    gaps_.push_back(now - *expected_since_);
  if (gaps_.size() > periods_remembered * fragments_) gaps_.pop_front();
  expected_since_ = now;
  use_then_ = use;
}

void OverdueWork::excuse(const TimeUse& use, Time now) {
  if (!expected_since_) return;
  was_excused_ = true;
  expected_since_ = now;
  use_then_ = use;
}

Duration OverdueWork::longest_usual_wait() const {
  Duration longest{0};
  Duration period{0};
  for (std::size_t i = 0; i < gaps_.size(); ++i) {
    period += gaps_[i] - (i < fragments_ ? Duration{0} : gaps_[i - fragments_]);
    longest = std::max(longest, period);
  }
  return std::max(always_usual, usual_periods * longest);
}

void OverdueWork::correct(PeerHealth& health, Time now) const {
  const Duration wait = now - expected_since_.value_or(now);
  if (gaps_.size() < periods_remembered * fragments_ || wait <= longest_usual_wait()) return;
  health.work_overdue = wait;
  if (use_then_.total() == 0) return;
  health.time_use = use_then_;
  health.time_use.seconds[TimeUse::waiting] += seconds(wait);
}

}  // namespace moshpit
