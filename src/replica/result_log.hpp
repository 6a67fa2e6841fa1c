// ResultLog: a member's replica, and the compressed results of the steps that led to it. From them
// a peer that is behind gets the same bytes. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/packed.hpp"
#include "replica/replica_layout.hpp"

namespace moshpit {

class ResultLog {
 public:
  explicit ResultLog(const ReplicaLayout& layout) : layout_(layout) {}

  // What the step adds to the anchor.
  void add(std::uint64_t step, Packed mean, Time now);
  // The replica was changed in another way in this step.
  void forget_until(std::uint64_t step);
  // Requires: is_replica(), and that the log has heard of all its steps.
  void note(RunState replica);
  void clear();

  bool has_replica() const { return !replica_.more.empty(); }
  // These require one.
  const RunState& replica() const { return replica_; }
  ReplicaHead head(std::optional<std::uint64_t> step, Time now) const;
  // The results since `step` if the log has them and they are shorter, and otherwise the values.
  PieceUpdate update(const ReplicaLayout::Piece& piece, std::optional<std::uint64_t> step,
                     std::uint64_t until = 0) const;

  std::size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    Packed mean;
    Time time;
    std::size_t bytes = 0;
  };

  std::size_t capacity() const;
  std::optional<std::vector<EncodedChunk>> results(const ReplicaLayout::Piece& piece,
                                                   std::uint64_t step, std::uint64_t until) const;

  const ReplicaLayout& layout_;
  RunState replica_;
  std::uint64_t since_ = 0;  // all results after this step are here
  std::map<std::uint64_t, Entry> entries_;
  std::map<std::uint64_t, Fingerprints> fingerprints_;
  std::size_t bytes_ = 0;
};

}  // namespace moshpit
