// What a peer outside the rounds of an auto run asks a member (docs/internals/rejoining.md). An
// empty answer is a refusal.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.hpp"
#include "base/provenance.hpp"
#include "moshpit/codec.hpp"

namespace moshpit {

using Fingerprints = std::vector<std::uint64_t>;  // of each fragment's anchor

// A packed chunk on the wire.
struct EncodedChunk {
  std::uint32_t chunk = 0;  // of its fragment
  Codec codec = Codec::int1;
  Bytes values;
};

struct ReplicaQuestion {
  enum class Kind : std::uint8_t {
    // On Protocol::replica. The answer is a ReplicaHead.
    head,    // with the member's fingerprints at `step`, if it still has them
    follow,  // the asker has anchors with `fingerprints`, and wants the member as its sponsor
    submit,  // it has synced all pieces of fragment `index`, with this `update` and `samples`
    // On Protocol::pieces. The answer is a PieceUpdate.
    sync,  // piece `index`, which the asker holds as of `step`, as mirrored, or not at all
  };

  Kind kind = Kind::head;
  std::uint32_t index = 0;
  std::optional<std::uint64_t> step{};
  Fingerprints fingerprints{};
  std::vector<EncodedChunk> changes{};  // for `sync`: a follower's work on the piece
  Magnitude update{};
  double samples = 0;
  double period = 0;          // for `head`: the members are to keep this one at least, in seconds
  bool results_only = false;  // for `sync`: the member is to refuse instead of sending values
  bool insists = false;       // for `sync`: the asker takes no Referral in place of a whole piece
  bool ends_run = false;      // for `submit`: the follower wants the run to end where it is
  std::uint64_t until = 0;    // for `sync`: no results of later steps; 0: all
  bool holds_mirror = false;  // for `sync`
  std::uint16_t setup = 0;    // for `submit`: as Provenance::setup
};

// `excused`: an outlier that other data may explain, so it is scaled down and counts.
enum class WorkVerdict : std::uint8_t { counts, excused, outlier, too_old };

struct ReplicaHead {
  std::uint64_t step = 0;
  std::uint64_t position = 0;
  std::vector<double> work{};  // by fragment
  std::uint64_t logged_steps = 0;
  double logged_rate = 0;  // bytes of results a second
  Fingerprints fingerprints{};
  std::optional<Provenance> provenance{};  // for `submit`: of the fragment's latest step
  WorkVerdict verdict = WorkVerdict::counts;
  double period = 0;           // the members', in seconds
  double local_step = 0;       // of the fastest member, likewise
  bool can_merge = false;      // the member keeps anchors that the asker had
  std::uint32_t fetching = 0;  // peers that share the member's link for their replays
  // A peer that is downloading tells only this.
  std::optional<std::uint32_t> pieces_downloaded{};
};

// Brings a piece to `step`: `values` replace it, if there are any, and the changes are added.
struct PieceUpdate {
  std::uint64_t step = 0;
  Bytes values{};  // fp32
  std::vector<EncodedChunk> changes{};
};

Bytes encode(const ReplicaQuestion& question);
Bytes encode(const ReplicaHead& head);
Bytes encode(const PieceUpdate& update);

std::optional<ReplicaQuestion> decode_replica_question(ByteView bytes);
std::optional<ReplicaHead> decode_replica_head(ByteView bytes);
std::optional<PieceUpdate> decode_piece_update(ByteView bytes);

}  // namespace moshpit
