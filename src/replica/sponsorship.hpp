// Sponsorship: collects and checks the work that a follower sends to this member. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "replica/replica_layout.hpp"

namespace moshpit {

class Sponsorship {
 public:
  Sponsorship(const ReplicaLayout& layout, std::uint64_t step, Time now);

  // False if they are malformed.
  bool collect(const ReplicaLayout::Piece& piece, std::vector<EncodedChunk> changes);
  // `latest`: of the fragment's last step. Requires: the question names a fragment.
  WorkVerdict submit(const ReplicaQuestion& question, const Provenance& latest, std::uint64_t step,
                     Time now);
  std::vector<FollowerWork> take_work() { return std::exchange(work_, {}); }

 private:
  struct Visit {
    std::uint64_t step = 0;
    Time time;
  };

  WorkVerdict bound(FollowerWork& work, const ReplicaQuestion& question,
                    const Provenance& own) const;

  const ReplicaLayout& layout_;
  std::vector<Packed> changes_;  // by fragment, until they are submitted
  std::vector<Visit> visits_;    // the latest of each fragment
  std::vector<FollowerWork> work_;
};

}  // namespace moshpit
