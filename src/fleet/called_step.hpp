// CalledStep: a step that the leader has called with this member in it, and its report. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "fleet/exchange.hpp"
#include "fleet/link_gauge.hpp"

namespace moshpit {

struct CalledStep {
  Lineup lineup;
  Ruling ruling;  // until this member's own step takes it
  Time called{};
  std::optional<Exchange> exchange{};    // unless it is alone, or the step averages a state
  std::vector<MemberTraffic> traffic{};  // by member
  Duration summing{0};
  Time latest_contribution{};

  bool is_over() const { return !exchange || exchange->is_over(); }
  void count_sent(const Letter& letter, std::size_t bytes);
  void count_received(const PeerId& from, const StepPart& part, std::size_t bytes, Time now);
  // Requires: an exchange that is over.
  RoundReport report(Time now) const;
  LinkGauge::Step measured(double local_step);
};

// Of a round in which nothing has reached this member.
RoundReport failed_round(const Group& group, Time now);

}  // namespace moshpit
