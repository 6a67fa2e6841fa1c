// AverageLog: what a peer's recent averages have really achieved, as opposed to what was planned:
// their period, their age, and how many of its samples have reached the model. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "moshpit/health.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class AverageLog {
 public:
  explicit AverageLog(std::uint32_t fragments) : fragments_(fragments) {}

  // `has_company`: another trainer is connected.
  void step_ended(const StepOutcome& outcome, bool has_company, Time now);
  // Corrects the planned cadence, and adds the age, the samples and the site if there is none.
  void add_to(PeerHealth& health, Time now) const;

 private:
  double faded(double amount, Time now) const;

  std::uint32_t fragments_;
  std::deque<Time> averages_;  // the latest ones with other peers
  double samples_ = 0;         // faded until counted_at_
  std::optional<Time> first_step_;
  Time counted_at_{};
  std::string site_;
  double samples_of_run_ = 0;
};

}  // namespace moshpit
