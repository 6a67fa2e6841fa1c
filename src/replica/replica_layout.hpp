// ReplicaLayout: how the state of an auto run is cut into pieces for peers outside the rounds. A
// piece of an anchor consists of whole chunks of a round, so that results apply to it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/fragments.hpp"
#include "codec/packing.hpp"
#include "moshpit/peer.hpp"
#include "wire/replica_messages.hpp"

namespace moshpit {

class ReplicaLayout {
 public:
  struct Piece {
    Range range;                              // in the state
    std::optional<std::uint32_t> fragment{};  // nothing for buffers and attachments
    std::uint64_t offset = 0;                 // in the fragment
    Range chunks{};
  };

  explicit ReplicaLayout(const RunPlan& plan);

  const RunPlan& plan() const { return plan_; }
  std::uint64_t elements() const { return plan_.elements + plan_.attachments; }
  // Those without a fragment come first.
  const std::vector<Piece>& pieces() const { return pieces_; }
  Range pieces_of(std::uint32_t fragment) const { return of_fragment_[fragment]; }

  // These require a piece of an anchor.
  // Empty if a value is not finite.
  std::vector<EncodedChunk> encoded(const Piece& piece, Codec codec, std::uint32_t seed,
                                    std::span<const float> change) const;
  // The piece's chunks of a fragment's change, without the empty ones.
  static std::vector<EncodedChunk> encoded(const Piece& piece, const Packed& change);
  // The reverse. False unless they are all chunks of the piece, and sound.
  bool collect(const Piece& piece, std::vector<EncodedChunk> chunks, Packed& change) const;

  // False if the update does not fit the piece, or is not finite. The values are then unspecified.
  bool apply(const PieceUpdate& update, const Piece& piece, std::span<float> values) const;

 private:
  ChunkShape shape_of(const Piece& piece, std::size_t chunk) const;
  bool add(const EncodedChunk& change, const Piece& piece, std::span<float> values) const;

  RunPlan plan_;
  std::vector<std::vector<std::size_t>> tensor_starts_;
  std::vector<Piece> pieces_;
  std::vector<Range> of_fragment_;
};

// A replica is a state whose `more` has each fragment's anchor, followed by the rest.
bool is_replica(const RunPlan& plan, const RunState& state);
void copy_from(const RunState& replica, Range range, std::span<float> out);
// They cover a sample of the values.
Fingerprints fingerprints_of(const RunState& replica);

}  // namespace moshpit
