// Group: the peers that average together in one round, as the leader assembled it and told every
// member.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/report.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// The notes of the largest group fit into one message.
inline constexpr std::size_t member_note_limit = 1024;

struct Group {
  RoundId id;  // hash(run, group key, t, leader, nonce, ordered member list)
  RoundTime time;
  std::vector<Contact> members;  // in member order: slices, sums and reports count in it
  std::vector<std::uint32_t>
      digits;          // digits[i] is what member i appends to its grid key: below M, distinct but
                       // for members beyond M
  Duration spread{0};  // between the first member's arrival and the last one's
  std::vector<std::uint64_t> bandwidths;  // of each member's line, in bytes a second; 0: unknown
  // All members hold the vector with this checksum, and need not average it; 0: not as far as their
  // leader knows.
  std::uint64_t content = 0;
  std::size_t self = 0;  // this peer's index; not on the wire
  // What each member tells the others about its contribution. None if all of them are empty.
  std::vector<Bytes> notes{};
  Sites sites{};  // not on the wire: every member computes the same from the notes

  std::size_t size() const { return members.size(); }
};

}  // namespace moshpit
