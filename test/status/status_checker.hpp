// The checker of `moshpit status`: it compares a Diagnosis with what has happened in a simulated
// fleet. Records take time to spread and to expire, so the fleet has been unchanged for a while.
//
// S1: the run's state is the true one, and a stall has a finding.
// S2: exactly the running machines that have not been removed count as present.
// S3: the samples a second and the throughput are those that have reached the model.
// S4: the traffic is the bytes that were sent.
// S5: goodput is the share of the time, without pauses, whose work has reached the model.
// S6: no machine has contributed more than it has computed, or far less.
#pragma once

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <map>
#include <string>
#include <vector>

#include "web/diagnosis.hpp"

namespace moshpit {

struct FleetTruth {
  RunCondition state = RunCondition::training;
  std::map<PeerId, double> computed;  // samples, by each present machine's process
  double samples_per_second = 0;      // into the model
  double of_one_machine = 0;          // samples a second
  double bytes_per_second = 0;
  double goodput = 0;
};

inline std::string status_violation(const std::vector<MemberStatus>& members, const Diagnosis& said,
                                    const FleetTruth& truth) {
  const auto differs = [](double one, double right, double least) {
    return std::abs(one - right) > 0.2 * std::max(right, least);
  };
  const bool names_stall = std::ranges::count(said.findings, "stalled", &RunFinding::kind) > 0;
  if (said.state != truth.state || names_stall != (truth.state == RunCondition::stalled))
    return fmt::format("S1: the state is {}", static_cast<int>(said.state));
  const auto is_present = [&](const MemberStatus& one) { return !said.lost.contains(one.id); };
  if (std::ranges::count_if(members, is_present) != std::ssize(truth.computed))
    return fmt::format("S2: {} machines are present", members.size() - said.lost.size());
  const double samples = said.facts.samples_per_second.value_or(-1);
  const double throughput = said.facts.throughput.value_or(-1);
  if (differs(samples, truth.samples_per_second, truth.of_one_machine) ||
      differs(throughput, truth.samples_per_second / truth.of_one_machine, 1)) {
    return fmt::format("S3: {:.0f} samples a second, {:.1f} times a machine's, for {:.0f}", samples,
                       throughput, truth.samples_per_second);
  }
  constexpr double idle_traffic = 20'000;  // looking at the status takes a part of that
  if (differs(said.facts.bytes_per_second, truth.bytes_per_second, idle_traffic))
    return fmt::format("S4: {:.0f} bytes a second for {:.0f}", said.facts.bytes_per_second,
                       truth.bytes_per_second);
  if (std::abs(said.time_use.goodput() - truth.goodput) > 0.1)
    return fmt::format("S5: goodput {:.2f} for {:.2f}", said.time_use.goodput(), truth.goodput);
  for (const MemberStatus& member : members) {
    if (!is_present(member)) continue;
    const auto computed = truth.computed.find(member.id);
    if (computed == truth.computed.end()) return "S2: a machine that is gone is present";
    const double contributed = member.health.merged_samples;
    if (contributed > computed->second || contributed < (truth.goodput - 0.2) * computed->second)
      return fmt::format("S6: {:.0f} samples of {:.0f}", contributed, computed->second);
  }
  return "";
}

}  // namespace moshpit
