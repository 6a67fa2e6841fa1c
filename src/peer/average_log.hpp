// AverageLog: what a peer's recent averages have really achieved, as opposed to what was planned:
// their period, their age, and how many of its samples have reached the model. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "moshpit/health.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class AverageLog {
 public:
  explicit AverageLog(std::uint32_t fragments) : fragments_(fragments) {}

  // `has_company`: another trainer is connected. True if the step changed the run's model.
  bool step_ended(const StepOutcome& outcome, bool has_company, Time now);
  // Corrects the planned period, and adds the age, the samples and the site if there is none.
  void add_to(PeerHealth& health, Time now) const;
  // The time until now counts neither as a period nor as the age of an average.
  void pause_ended(Time now) {
    if (!averages_.empty()) averages_ = {now};
  }
  double merged_samples() const { return samples_; }

 private:
  std::uint32_t fragments_;
  std::deque<Time> averages_;  // the latest ones with other peers
  double samples_ = 0;
  std::string site_;
  double samples_of_run_ = 0;
};

}  // namespace moshpit
