// FleetFigures: what the fleet benchmark has measured after its warm-up, and the verdict. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "moshpit/time.hpp"
#include "sim/training/fleet_row.hpp"

namespace moshpit::sim {

struct FleetFigures {
  // The time that timed peers have lived since they joined, and the periods that they have made in
  // it. Only steps that gave the peer a mean count, so a follower lengthens the period.
  Duration time_of_peers{0};
  double periods_of_peers = 0;
  Duration longest_gap{0};  // in which no timed peer got a mean
  Duration longest_gap_of_a_peer{0};
  Duration time_alive{0};  // of all peers
  std::size_t bytes = 0;   // that they have received

  std::size_t chunks_of_a_fragment = 0;
  std::size_t chunks = 0;  // in all rounds of all peers
  std::size_t chunks_averaged = 0;
  double samples_possible = 0;  // if no live machine had ever waited
  double samples_computed = 0;
  double samples_in_model = 0;  // by SharedState::work() of the peer that has the most

  std::size_t steps = 0;
  std::size_t steps_with_unequal_anchors = 0;  // among the peers that finished the step
  std::size_t rounds = 0;                      // of all peers
  std::size_t failed_rounds = 0;               // including those that a peer made alone
  std::size_t followers = 0;                   // peers that ever were one, in the warm-up too
  std::size_t live_peers_lost = 0;             // in anybody's report, likewise
  std::size_t deaths = 0;
  std::vector<Duration> joins;  // from a replacement's start to its first mean
  std::size_t unfinished_joins = 0;

  // In seconds. Infinite if nothing was averaged.
  double period() const;
  std::string text() const;
  // One sentence for each bound that does not hold.
  std::vector<std::string> misses(const FleetRow& row) const;
};

}  // namespace moshpit::sim
