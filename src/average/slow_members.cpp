#include "average/slow_members.hpp"

#include <algorithm>

#include "wire/relayed_members.hpp"

namespace moshpit {
namespace {

// A member without a slice sends as little as half as much, and fresh work is worth more than a
// follower's. So a link is carried along until it is so many times slower than the median one.
constexpr int times_slower = 4;
// One hiccup can delay two rounds, because they overlap.
constexpr int late_rounds = 3;
constexpr std::size_t rounds_judged = 6;
// Seconds. A busy machine can cause shorter delays.
constexpr double least_lateness = 0.1;

// Short rounds need less of a margin, or a far slower link would hide in it.
Duration late_from(Duration median, Duration lateness) {
  return std::clamp(2 * times_slower * median, median + lateness, times_slower * median + lateness);
}

// The members of a site come together, so a site is judged by the median.
bool is_alone_in_site(const Sites& sites, std::size_t member) {
  return sites.empty() || std::ranges::count(sites, sites[member]) == 1;
}

// A lone machine sets no pace while the round waits as long for a site.
Duration latest_site(const RoundReport& report) {
  Duration latest{0};
  for (std::size_t i = 0; i < report.sites.size(); ++i) {
    if (!is_alone_in_site(report.sites, i))
      latest = std::max(latest, report.traffic[i].contributed);
  }
  return latest;
}

}  // namespace

bool has_least_bandwidth(const Group& group) {
  if (group.bandwidths.empty()) return false;
  if (is_relayed_beside_open_port(group, group.self)) return false;  // it may be the helper's
  const std::uint64_t own = group.bandwidths[group.self];
  const auto faster = std::ranges::count_if(
      group.bandwidths, [own](std::uint64_t other) { return other / times_slower > own; });
  const auto is_less = [own](std::uint64_t other) { return other > 0 && other < own; };
  return own > 0 && std::ranges::none_of(group.bandwidths, is_less) && faster >= 2 &&
         2 * faster >= std::ssize(group.members);
}

// Two sites with a slow link between them find each other late. Neither believes it, so both stay.
std::vector<PeerId> SlowMembers::round_ended(const RoundReport& report, bool is_narrowest,
                                             const Costs& costs) {
  std::vector<Duration> times(report.traffic.size());
  if (times.size() < 3) return {};
  std::ranges::transform(report.traffic, times.begin(), &MemberTraffic::contributed);
  std::ranges::sort(times);
  const Duration lateness = from_seconds(std::max(least_lateness, costs.local_step / 2));
  const Duration median = times[(times.size() - 1) / 2];
  const Duration of_sites = late_from(median, lateness);
  const Duration of_others = late_from(std::max(median, latest_site(report)), lateness);
  // The bandwidth that a member of a site measures is partly that of its LAN.
  const bool is_narrow = is_narrowest && report.sites.empty() && report.reducing > 2 * lateness;
  OwnRound own{report.time, {}, is_narrow};
  std::vector<PeerId> late;
  for (std::size_t i = 0; i < times.size(); ++i) {
    if (report.traffic[i].contributed >
        (is_alone_in_site(report.sites, i) ? of_others : of_sites)) {
      late.push_back(report.members[i]);
    } else if (report.traffic[i].is_owner) {
      own.witnesses.push_back(report.members[i]);
    }
  }
  rounds_.push_back(std::move(own));
  if (rounds_.size() > rounds_judged) rounds_.pop_front();
  return late;
}

void SlowMembers::hear(const PeerId& from, RoundTime was_late_in) {
  complaints_[was_late_in].insert(from);
  if (complaints_.size() > 2 * rounds_judged) complaints_.erase(complaints_.begin());
}

bool SlowMembers::was_late(const OwnRound& round) const {
  const auto heard = complaints_.find(round.time);
  if (heard == complaints_.end()) return false;
  const auto has_complained = [&](const PeerId& one) { return heard->second.contains(one); };
  return std::ranges::count_if(round.witnesses, has_complained) >=
         (round.witnesses.size() == 1 ? 1 : 2);
}

bool SlowMembers::sets_the_pace() const {
  return std::ranges::count_if(rounds_, [this](const OwnRound& one) { return was_late(one); }) >=
             late_rounds ||
         std::ranges::count_if(rounds_, &OwnRound::was_narrow) == rounds_judged;
}

}  // namespace moshpit
