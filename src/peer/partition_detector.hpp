// PartitionDetector: decides when to report a network partition, and its healing. A pure machine.
//
// A killed process closes its connections, and machines that fail do so one at a time. If a quarter
// of the peers fall silent together, the network between them and this peer has probably failed.
// From one side that looks exactly like a power cut at their site, so the message names both.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

struct PartitionNews {
  bool healed = false;
  std::vector<PeerId> peers;  // who fell silent, or who is back
  std::size_t of = 0;  // all peers that this one had links to, with itself; or all silent ones
  Duration lasted{0};  // when healed: from the first silence to the first answer
};

std::string describe(const PartitionNews& news);

class PartitionDetector {
 public:
  // Idle links are found silent up to 11 s after busy ones (net/pulse.hpp). Waiting for them gives
  // one report with the right count, and none for a short outage.
  static constexpr Duration settles_in = std::chrono::seconds(12);
  // Peers that are away for so long have been replaced.
  static constexpr Duration given_up_after = std::chrono::hours(24);

  // `silent` is as Network::silenced(). To be called about once a second.
  std::optional<PartitionNews> look(const std::set<PeerId>& linked, const std::set<PeerId>& silent,
                                    Time now);

  // Whether the next report depends on a new attempt to reach the peer.
  bool wants_dial(const PeerId& peer) const;
  // Whether the peer was reported as silent, and no healing since.
  bool misses(const PeerId& peer) const { return missing_.contains(peer); }

 private:
  std::optional<PartitionNews> look_for_split(std::size_t linked, const std::set<PeerId>& silent,
                                              Time now);
  std::optional<PartitionNews> look_for_healing(const std::set<PeerId>& linked, Time now);

  std::set<PeerId> reported_;       // and still among the silent
  std::map<PeerId, Time> missing_;  // since when
  std::optional<Time> split_since_;
  std::optional<Time> healing_since_;
};

}  // namespace moshpit
