// Search: what a peer looks for in one round.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/bytes.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/report.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// A group of at most `group_size` peers that share `key` at `time`, and of guests beyond that:
// peers that accept no connections and find no group elsewhere.
struct Search {
  DirectoryKey
      key;  // hash of run, grid key and time: where the peers of this group announce themselves
  RoundTime time;
  std::uint32_t group_size = 2;  // M. A full group starts at once
  // How long to wait for more, counted from the call; a group of 2 or more starts then, or a
  // `round_trip` after its last arrival.
  Duration patience{0};
  // How long to wait for those of whom nothing is known, counted from the call: after that, and
  // once the directory has told who announced itself, a group starts as soon as nobody is missing
  // who is known to come. Of no effect from `patience` on.
  Duration grace{Duration::max()};
  // How long to wait for others still when somebody has begun a newer step: that one is through
  // with this round, and those of this group may be on their way to it.
  Duration courtesy{0};
  // The usual one. Whoever asked so lately may have begun a group of its own at the same moment.
  Duration round_trip{0};
  std::uint32_t oldest_digit = 0;  // of the grid key: the one that goes after this round
  // Guests were seen lately: also a full group waits for everybody who may come.
  bool guests_expected = false;
  std::uint64_t bandwidth = 0;  // of this peer's line, in bytes a second; 0: not known yet
  std::uint64_t content = 0;    // a checksum of what this peer is to average; 0: none was made
  // Who stands under the key, accepts connections and cannot be reached from here, while somebody
  // else can. Two peers without a path between them are in one group as two that accept no
  // connections are: they own nothing of the vector and have nothing to say to one another.
  std::vector<PeerId> apart{};
  // Whoever trains and says when it comes is awaited until then, if that is not later than this,
  // counted from the call.
  Duration longest{0};
  Bytes note{};  // for Group::notes
  // The live peers of the run if all of them share this key, otherwise 0. A group of so many does
  // not wait for unknown peers.
  std::size_t everybody = 0;
};

}  // namespace moshpit
