// Messages of Protocol::train: what a newcomer asks a member of the run, and the progress that
// members publish.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/peer.hpp"
#include "wire/envelope.hpp"
#include "wire/shape.hpp"
#include "wire/state_pieces.hpp"

namespace moshpit {

// What all members that settled a step hold alike, and one of them may give.
struct StateOffer {
  std::uint64_t step = 0;
  std::uint64_t elements = 0;  // 1 to state_elements_limit
  Digest state{};   // SHA-256 of step, elements and the digests of the pieces: it names the state
  double work = 0;  // the samples that it was trained on
  std::uint64_t position = 0;  // RunState::position

  bool operator==(const StateOffer&) const = default;
};

struct PlanQuestion {};
struct OffersQuestion {
  std::optional<Digest> taken;  // the state that is being downloaded, if one is
};
struct ManifestQuestion {
  Digest state{};
  std::uint32_t first = 0;  // the answer has the digests of manifest_page pieces from this one on
};
struct PieceQuestion {
  Digest state{};
  std::uint32_t piece = 0;
  bool insists = false;  // the asker takes no Referral
};
// In place of a piece: a late peer that has asked for it before, and passes it on.
struct Referral {
  Contact peer;
};

using TrainQuestion = std::variant<PlanQuestion, OffersQuestion, ManifestQuestion, PieceQuestion>;

struct PlanAnswer {
  RunPlan plan;
  std::uint64_t clock = 0;
  std::vector<Shape> shapes;  // those that count from now on, if the grid follows the peers
};

// A run is named after its plan, so that no member can tell a newcomer another one. The secret sets
// runs apart whose plans are equal.
RunId name_of_run(const RunPlan& plan, ByteView secret);

// More than this from one peer are not read: a donor keeps a few.
inline constexpr int state_offers_limit = 16;

// The newest last.
using StateOffers = std::vector<StateOffer>;

// The digests of all pieces. On the wire they come one after the other, then u32 0 and a mark.
struct StateManifest {
  std::vector<Digest> pieces;
};

// fp32, little-endian, and behind them, where they are put on and taken off without moving
// anything, u32 piece and a mark.
struct StatePiece {
  std::uint32_t piece = 0;
  Bytes values;
};

struct Progress {
  static constexpr std::size_t most_lost = 4;  // that are told of

  std::uint64_t step = 0;
  std::uint64_t local_steps = 0;
  double loss = 0;
  std::string place;
  double samples = 0;  // since it last handed over work
  double samples_per_second = 0;
  bool left = false;             // the run
  std::vector<PastLoss> lost{};  // in its rounds, the newest last
  std::uint64_t state_step = 0;  // as in MemberStatus
  std::uint64_t state_digest = 0;
  std::uint64_t data_digest = 0;
  PeerHealth health{};
};

Bytes encode(const TrainQuestion& question);
Bytes encode(const PlanAnswer& answer);
Bytes encode(const StateOffer& offer);
Bytes encode(const StateOffers& offers);
Bytes encode(const StateManifest& manifest);
Bytes encode_piece(std::uint32_t piece, ByteView values);
Bytes encode(const Referral& referral);
Bytes encode(const Progress& progress);

std::optional<TrainQuestion> decode_train_question(ByteView bytes);
std::optional<PlanAnswer> decode_plan_answer(ByteView bytes);
std::optional<StateOffer> decode_state_offer(ByteView bytes);
std::optional<StateOffers> decode_state_offers(ByteView bytes);
std::optional<StateManifest> decode_state_manifest(ByteView bytes);
std::optional<StatePiece> decode_state_piece(Bytes bytes);
std::optional<Referral> decode_referral(ByteView bytes);
std::optional<Progress> decode_progress(ByteView bytes);

}  // namespace moshpit
