// Collection: the contributions to one chunk that this member owns, from the first to the mean.
// Pure.
//
// A member is in at most once (R5), and the mean is taken in member order whatever the order of
// arrival, so that the same contributors always give the same bits. Contributions stay in the
// frames that they came in until then.
#pragma once

#include <cstddef>
#include <vector>

#include "base/bytes.hpp"
#include "codec/by_tensor.hpp"
#include "moshpit/report.hpp"
#include "wire/chunk.hpp"

namespace moshpit {

// A contribution, or a site's mean with the weight of all its contributors.
WeightedChunk term_of(const ChunkView& chunk);

class Collection {
 public:
  struct Entry {
    std::size_t member;
    Bytes frame;  // empty for this member, whose values lie in its vector
  };

  bool has(std::size_t member) const { return members_[member]; }
  const MemberSet& members() const { return members_; }
  // In member order.
  const std::vector<Entry>& entries() const { return entries_; }

  // Whose values the entries hold. A site's mean holds those of several members.
  MemberSet contributors() const;

  // False if the member is in already.
  bool add(std::size_t member, Bytes frame);

  // Takes a member's contribution out again.
  void remove(std::size_t member);

  // The mean is taken: the frames are not needed any more.
  void clear();

 private:
  MemberSet members_;
  std::vector<Entry> entries_;
};

}  // namespace moshpit
