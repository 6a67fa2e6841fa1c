// FleetFacts: what the averages of a run have achieved, from the members' records. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

struct FleetFacts {
  std::optional<double> average_age;  // seconds since any member averaged with another
  // The members have trained on for far longer than an average takes, without making one.
  bool is_stalled = false;
  // Of the samples that have recently reached the model. Empty outside auto mode.
  std::map<PeerId, double> work_shares;
  std::optional<double> samples_per_second;  // their sum; 0 in a stall or a pause
  double bytes_per_second = 0;               // that all members send
  // Those samples over the fastest member's, as in moshpit/throughput.hpp.
  std::optional<double> throughput;
  double samples = 0;                                // that all peers together have trained on
  std::map<std::string, std::vector<PeerId>> sites;  // by name, without machines that have none

  std::optional<double> work_share_of(const PeerId& member) const;
  // "lab-a (4 machines), 3fa9c2d1 (2 machines)"
  std::string sites_in_words() const;
};

// `members`: those that have not been lost.
FleetFacts facts_of(const std::vector<MemberStatus>& members, bool is_paused);

}  // namespace moshpit
