// The part of Averager that keeps the only group of a small run. match/kept_group.hpp decides.
#include <functional>
#include <utility>

#include "average/averager.hpp"

namespace moshpit {

// Without a renewal, this peer is announced in the DHT afterwards.
Task<std::optional<Group>> Averager::renew_group(RoundTime time) {
  KeptGroup& kept = matchmaking_.kept();
  if (!keeps_group() && !kept.has_group()) co_return std::nullopt;
  if (!keeps_group()) kept.dissolve();  // the members must hear of that
  RenewalTerms terms{static_cast<std::uint64_t>(all_reduce_.bandwidth()), content_};
  if (reviewer_) terms.note = reviewer_->note();
  std::function<Time()> latest_chunk = [this] { return all_reduce_.latest_chunk(); };
  auto group = co_await matchmaking_.renew_group(time, std::move(terms), std::move(latest_chunk),
                                                 all_reduce_.longest_queue());
  if (!group && !claims_.stands_for(time)) stand(time, claims_.key());
  co_return group;
}

void Averager::stand_aside() {
  asked_for_ = 0;
  matchmaking_.stand_aside();
  choice_.claim_on(nullptr);
  claims_.give_up_claim();
}

// A kept group hears of this peer directly, and the groups of a grid find its claim.
void Averager::ask_to_be_awaited(std::uint64_t settled) {
  const bool has_missed_it = asked_for_ < newest_step() || asked_for_ <= settled;
  if (has_missed_it) {
    learn_clock(std::max(settled, steps_before_awaited()));
    asked_for_ = clock_ + 1;
    asked_at_ = network_.loop().now();
    if (!claims_.stands_for({asked_for_, 0})) {
      choice_.claim_on(coming_shape());
      claim(choice_.place_on(choice_.claimed(), network_.id()));
    }
  }
  matchmaking_.knock(clock_, grid().dimensions() == 1);
}

bool Averager::was_heard() const {
  if (newest_step() >= asked_for_) return steps_before_awaited() < newest_step();
  return network_.loop().now() > asked_at_ + 4 * network_.usual_round_trip();
}

std::uint64_t Averager::steps_before_awaited() const {
  const std::uint64_t newest = newest_step();
  return matchmaking_.awaited_in() == newest && newest > clock_ ? newest - 1 : newest;
}

void Averager::review_group(const RoundReport& report) {
  KeptGroup& kept = matchmaking_.kept();
  kept.round_ended(report);
  const bool has_everybody = kept.has_group() && report.lost.empty() && !kept.has_outsider();
  if (has_everybody) surveyor_.count_group(report.members);
}

}  // namespace moshpit
