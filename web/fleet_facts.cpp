#include "web/fleet_facts.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>

namespace moshpit {
namespace {

// Records are up to so old.
constexpr Duration shortest_stall = std::chrono::seconds(10);
constexpr int usual_waits_of_a_stall = 5;

// A peer that is outside the rounds, or has had no average yet, shows no stall.
bool has_stalled(const PeerHealth& health) {
  if (!health.average_age || !health.cadence || health.recent.rounds == 0) return false;
  const auto rounds =
      static_cast<Duration::rep>(std::min<std::uint64_t>(health.recent.rounds, 1000));
  const Duration usual = std::max(health.cadence->local_step, health.recent.reducing / rounds);
  return *health.average_age > shortest_stall &&
         *health.average_age / usual_waits_of_a_stall > usual;
}

}  // namespace

FleetFacts facts_of(const std::vector<MemberStatus>& members, bool is_paused) {
  FleetFacts facts;
  const PeerHealth* freshest = nullptr;
  double samples = 0;
  double of_fastest = 0;
  for (const MemberStatus& member : members) {
    const PeerHealth& health = member.health;
    samples += health.merged_samples_per_second;
    of_fastest = std::max(of_fastest, health.merged_samples_per_second);
    facts.bytes_per_second += health.sent_bytes_per_second;
    facts.samples = std::max(facts.samples, health.samples);
    if (!health.site.empty()) facts.sites[health.site].push_back(member.id);
    if (health.average_age && (freshest == nullptr || health.average_age < freshest->average_age))
      freshest = &health;
  }
  if (freshest != nullptr) {
    facts.average_age = seconds(freshest->average_age.value_or(Duration{0}));
    const auto is_overdue = [](const MemberStatus& one) {
      return one.health.work_overdue.has_value();
    };
    // Records from before the owner continued the run still say that it is paused.
    const auto was_paused = [](const MemberStatus& one) { return one.health.is_paused; };
    // A newcomer that has yet to average shows no stall of a peer that was alone.
    const auto has_averaged = [](const MemberStatus& one) {
      return one.health.average_age.has_value();
    };
    facts.is_stalled = std::ranges::count_if(members, has_averaged) > 1 && !is_paused &&
                       std::ranges::none_of(members, was_paused) &&
                       (has_stalled(*freshest) || std::ranges::all_of(members, is_overdue));
  }
  const auto has_merged = [](const MemberStatus& one) { return one.health.merged_samples > 0; };
  if (of_fastest > 0 || std::ranges::any_of(members, has_merged)) {
    if (facts.is_stalled || is_paused) samples = 0;
    facts.samples_per_second = samples;
    facts.throughput = samples > 0 ? samples / of_fastest : 0;
  }
  for (const MemberStatus& member : members) {
    if (samples > 0)
      facts.work_shares[member.id] = member.health.merged_samples_per_second / samples;
  }
  return facts;
}

std::optional<double> FleetFacts::work_share_of(const PeerId& member) const {
  const auto found = work_shares.find(member);
  return found == work_shares.end() ? std::nullopt : std::optional(found->second);
}

std::string FleetFacts::sites_in_words() const {
  std::string text;
  for (const auto& [name, members] : sites) {
    text += fmt::format("{}{} ({} machine{})", text.empty() ? "" : ", ", name, members.size(),
                        members.size() == 1 ? "" : "s");
  }
  return text;
}

}  // namespace moshpit
