// Sync: a member's answer to "I hold X of this piece". Pure.
//
//   the piece as of a step   the results since, which give the member's bytes
//   the member's mirror      the packed difference. It costs the same however many steps have
//                            passed, and the next one has what was rounded. A follower repeats it.
//   nothing, or too old      the values in fp32
#pragma once

#include <cstdint>
#include <optional>

#include "replica/history.hpp"
#include "replica/replica_layout.hpp"

namespace moshpit {

// All functions require a history that has a replica.
class Sync {
 public:
  Sync(const ReplicaLayout& layout, History& history) : layout_(layout), history_(history) {}

  // How far this member is, and how far its results reach back.
  ReplicaHead head(const Cadence& cadence, Time now) const;
  // The mirror begins with the anchors that both have, and with zeros for the others.
  void begin_mirror(const Fingerprints& theirs);
  // Nothing is a refusal. Requires: the question names a piece.
  std::optional<PieceUpdate> answer(const ReplicaQuestion& question);

 private:
  std::optional<PieceUpdate> results(const ReplicaLayout::Piece& piece, std::uint64_t step,
                                     std::uint64_t until) const;
  std::optional<PieceUpdate> difference(const ReplicaLayout::Piece& piece, Values& held);
  std::vector<float> values(const ReplicaLayout::Piece& piece) const;

  const ReplicaLayout& layout_;
  History& history_;
  std::uint32_t differences_ = 0;  // gives each one another rotation
};

}  // namespace moshpit
