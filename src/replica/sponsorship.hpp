// Sponsorship: a member's side of its exchanges with one follower. Pure.
//
// The member keeps a mirror of the follower's anchors, and sends the rounded difference to its own.
// That costs the same however many steps have passed, and the next difference has what was rounded.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "replica/replica_layout.hpp"

namespace moshpit {

class Sponsorship {
 public:
  // The mirror begins with the anchors that both have, and with zeros for the others.
  Sponsorship(const ReplicaLayout& layout, const RunState& replica, const Fingerprints& theirs,
              Time now);

  // Nothing if the question is malformed.
  std::optional<PieceUpdate> swap_piece(ReplicaQuestion question, const RunState& replica);
  // `latest`: of the fragment's last step. Requires: the question names a fragment.
  WorkVerdict submit(const ReplicaQuestion& question, const Provenance& latest, std::uint64_t step,
                     Time now);
  std::vector<FollowerWork> take_work() { return std::exchange(work_, {}); }

 private:
  struct Visit {
    std::uint64_t step = 0;
    Time time;
  };

  bool is_outlier(const Magnitude& update, const Gauge& own) const;

  const ReplicaLayout& layout_;
  std::vector<Values> mirror_;   // by piece; empty for zeros
  std::vector<Packed> changes_;  // by fragment, until they are submitted
  std::vector<Visit> visits_;    // the latest of each fragment
  std::vector<FollowerWork> work_;
  std::uint32_t swaps_ = 0;  // gives each difference another rotation
};

}  // namespace moshpit
