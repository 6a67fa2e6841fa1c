// The part of Averager that keeps the only group of a small run. match/kept_group.hpp decides.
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
  auto group = co_await matchmaking_.renew_group(time, std::move(terms));
  if (!group && !claims_.stands_for(time)) stand(time, claims_.key());
  co_return group;
}

void Averager::review_group(const RoundReport& report) {
  KeptGroup& kept = matchmaking_.kept();
  kept.round_ended(report);
  const bool has_everybody = kept.has_group() && report.lost.empty() && !kept.has_outsider();
  if (has_everybody) surveyor_.count_group(report.members);
}

}  // namespace moshpit
