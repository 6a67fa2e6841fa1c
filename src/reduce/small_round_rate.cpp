#include "reduce/small_round_rate.hpp"

#include <algorithm>
#include <vector>

#include "moshpit/bandwidth_limit.hpp"

namespace moshpit {
namespace {

// A lost packet spoils one sample, so their median counts.
constexpr std::size_t samples_kept = 7;
// One window is a rough measure, so a smaller difference counts as none.
constexpr double times_slower = 2;
// So that members do not repeat a claim to each other after its owner has gone.
constexpr double fading = 0.95;
// Of a smaller vector, the members' notes take as long as their values.
constexpr double least_vector = 16 << 10;

}  // namespace

// The owner of most of the vector has too little to send at first, and keeps what it knows.
void SmallRoundRate::learn(const RoundStart& start, double best_claim) {
  best_claim_ = best_claim;
  if (start.vector < least_vector || start.arrived + start.waiting < start.vector / 2) return;
  const bool was_full = start.arrived < start.vector / 2 && start.waiting > start.vector / 4;
  samples_.push_back({start.arrived / seconds(start.window), was_full});
  if (samples_.size() > samples_kept) samples_.pop_front();
}

double SmallRoundRate::bytes_per_second() const {
  if (2 * samples_.size() < samples_kept) return 0;
  std::vector<Sample> sorted(samples_.begin(), samples_.end());
  std::ranges::stable_sort(sorted, {}, &Sample::rate);
  const double median = sorted[sorted.size() / 2].rate;
  const bool is_full = 2 * std::ranges::count_if(sorted, &Sample::was_full) > std::ssize(sorted);
  if (!is_full && best_claim_ == 0) return 0;
  const double rate = std::max(median, static_cast<double>(BandwidthLimit::least));
  return is_full && times_slower * rate < best_claim_ ? rate : std::max(rate, fading * best_claim_);
}

}  // namespace moshpit
