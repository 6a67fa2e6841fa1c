// The messages of src/wire. A new decoder needs one line at the end of message_parsers().
#include "fuzz/fuzzer.hpp"
#include "wire/directory_messages.hpp"
#include "wire/fleet_messages.hpp"
#include "wire/health_messages.hpp"
#include "wire/match_messages.hpp"
#include "wire/meeting_messages.hpp"
#include "wire/net_messages.hpp"
#include "wire/order_messages.hpp"
#include "wire/provenance_messages.hpp"
#include "wire/proxy_reply.hpp"
#include "wire/punch_messages.hpp"
#include "wire/reduce_messages.hpp"
#include "wire/relay_packet.hpp"
#include "wire/replica_messages.hpp"
#include "wire/ruling_messages.hpp"
#include "wire/shape_messages.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {
namespace {

template <class Message>
Bytes encoded(const Message& message) {
  return encode(message);
}
Bytes encoded(const Opening& opening) {
  return std::visit([](const auto& message) { return encode(message); }, opening);
}
template <class Content>
Bytes with_blank_signature(const Content& content) {
  return joined({encode(content), Bytes(owner_signature_size)});
}
constexpr std::uint64_t step_of_rulings = 1000;
Bytes encoded(const Ruling& ruling) { return encode(ruling, step_of_rulings); }
Bytes encoded(const Grant& grant) { return with_blank_signature(grant); }
Bytes encoded(const Orders& orders) { return with_blank_signature(orders); }
Bytes encoded(const StatePiece& piece) { return encode_piece(piece.piece, piece.values); }
Bytes encoded(const ProxyReply& reply) {
  if (reply.status == 0) return to_bytes("HTTP/1.");
  return to_bytes("HTTP/1.1 " + std::to_string(reply.status) + " Text\r\nVia: a\r\n\r\n");
}
Bytes encoded(const RelayHeader& header) {
  Bytes packet;
  append_relay_header(packet, header);
  return packet;
}

// Whatever `read` accepts must survive another encoding and decoding. The examples are the seeds.
template <class Read, class... Example>
Parser family(std::string name, Read read, const Example&... examples) {
  const auto check = [read](ByteView input) {
    const auto message = read(input);
    if (!message) return false;
    const Bytes bytes = encoded(*message);
    const auto again = read(bytes);
    MOSHPIT_ASSERT(again && same_bytes(encoded(*again), bytes));
    return true;
  };
  return {std::move(name), check, {encoded(examples)...}};
}

PlanAnswer example_plan(TrainingMode mode, const Shape& shape) {
  RunPlan plan;
  plan.mode = mode;
  plan.model = "model";
  plan.settings = "lr=0.1\n";
  plan.layout = "parameter w [4] float32";
  plan.elements = 8;
  plan.changes = mode == TrainingMode::moshpit_sgd ? 0 : 4;
  plan.fragments = mode == TrainingMode::collective ? 1 : 2;
  plan.target_batch = 64;
  plan.largest_group = 16;
  return {plan, 3, {shape}};
}

Provenance example_provenance() {
  Provenance provenance;
  provenance.work = provenance.step_work = provenance.weight = 32;
  provenance.sketch = Sketch{1, -2};
  provenance.optimizer_settings = "lr=0.1";
  provenance.tempo = Tempo{{0.25, 0.5}, Codec::int2, 7};
  return provenance;
}

PeerHealth example_health() {
  const Duration second = std::chrono::seconds(1);
  PeerHealth health;
  health.name = "gpu-\u00e9";
  health.activity = Activity::averaging;
  health.waiting_for = "a group";
  health.total = health.recent = {9, 8, second, second};
  health.usual_matching = health.checkpoint_age = second;
  health.awaited = {{1, second}};
  health.unreached = {{2, "192.0.2.7:4000", true}};
  health.paths = {{2, Path::relayed}, {3, Path::lan}};
  return health;
}

Progress example_progress(const PeerId& peer) {
  Progress progress{3, 48, 0.5, "1,0", 64, 100};
  progress.lost = {{peer, 2, LossReason::refused}};
  progress.health = example_health();
  return progress;
}

}  // namespace

Parsers message_parsers() {
  const Duration second = std::chrono::seconds(1);
  const PeerId peer{{std::byte{1}}};
  const Contact contact{peer, {{"192.0.2.7", 4000}, {"2001:db8::7", 1}}};
  const Bytes note = to_bytes("note");
  const RecordClaim claim{{}, contact, note, 1, 2, second};
  const SignedRecord record({encode(claim), Bytes(32), Bytes(64)}, second);
  const Group group{{}, {3, 1}, {contact, {}}, {0, 1}, second, {9, 9}, 5, 0, {note, note}};
  const Shape shape{4, Grid(), {1, 2, 3}};
  const StateOffer offer{3, 8, {}, 64};
  const ChunkSet held(12, true);
  const auto reduce = [](auto content) { return ReduceNote{{}, {1, 1}, content}; };
  const auto of_own_round = [chunks = held.size()](ByteView bytes) {
    return decode_reduce_note(bytes, chunks);
  };
  const auto of_any_round = [](ByteView bytes) { return decode_reduce_note(bytes, std::nullopt); };
  const auto piece = [](ByteView bytes) { return decode_state_piece(to_bytes(bytes)); };
  return {
      family("opening", decode_opening, Hello{.run = {}, .sender = contact}, Refusal{}),
      family("whereabouts", decode_whereabouts, Whereabouts{contact.addresses}),
      family("dial-back", decode_dial_back_question,
             DialBackQuestion{contact.addresses, second, 4000}),
      family("dial-back answer", decode_dial_back_answer,
             DialBackAnswer{true, {contact}, contact.addresses.front()}),
      family("claim", decode_claim, claim),
      family("directory question", decode_directory_question,
             DirectoryQuestion{{}, {record}, WantedRecords::all, peer, second, true, {1}, 2, {3}}),
      family("directory answer", decode_directory_answer, DirectoryAnswer{{contact}, {record}}),
      family("directory change", decode_directory_change, DirectoryChange{{record}}),
      family("match question", decode_match_question,
             MatchQuestion{MatchQuestion::Kind::join, {}, {3, 1}, 1, 9, {peer}, 5, note}),
      family("match answer", decode_match_answer,
             MatchAnswer{MatchReply::redirect, second, contact, {peer}, 3}),
      family("match note", decode_match_note, Assembled{{}, 7, group}, Withdrawal{{}, 1},
             Redirection{{}, 1, contact}, Declined{}, StepBegun{3}),
      family("reduce note", of_own_round, reduce(TakeStock{3}), reduce(Promise{3, held}),
             reduce(Install{1, {{0, held}}}), reduce(LeftOut{}), reduce(Alive{}),
             reduce(Finished{})),
      family("reduce note of another round", of_any_round, reduce(Install{1, {{0, held}}})),
      family("fleet message", decode_fleet_message, Banner{contact, 3, true, peer},
             Join{true, true, {7}, {Seal{2, 5}}}, Welcome{2, {Seal{2, 5}}},
             Ready{3, note, 5, true, false, 1, {1, 2}, {7}, {peer}},
             StepCall{3, 5, {0, {contact}, {{0, 1}}}, 1, {0}, {0}, {9}, 5, second, {1, 2}, note},
             StepPart{3, 5, StepPart::Kind::result, Codec::int1, 2, 3, {{1, SharedBytes(note)}}},
             Seal{3, 5, {1}, 2, {peer}}, Fetch{3, 5, {1}}, Signal{Signal::Kind::due, 3}),
      family(
          "ruling", [](ByteView bytes) { return decode_ruling(bytes, step_of_rulings); },
          Ruling{{example_provenance()}, {{MemberVerdict()}}, example_provenance()}),
      family("shape", decode_shape, shape),
      family("shape note", decode_shape_note, ShapeNote{4, 3, {}}),
      family("shape question", decode_shape_question, ShapeQuestion{}),
      family("roll entry", decode_roll_entry, RollEntry{{1, 2}}),
      family("provenance", decode_provenance, example_provenance()),
      family("train question", decode_train_question, PlanQuestion{}, OffersQuestion{Digest{}},
             ManifestQuestion{{}, 1}, PieceQuestion{{}, 1}),
      family("plan", decode_plan_answer, example_plan(TrainingMode::moshpit_sgd, shape),
             example_plan(TrainingMode::collective, shape),
             example_plan(TrainingMode::outer, shape)),
      family("state offer", decode_state_offer, offer),
      family("state offers", decode_state_offers, StateOffers{offer, offer}),
      family("state manifest", decode_state_manifest, StateManifest{{Digest{}}}),
      family("state piece", piece, StatePiece{1, note}),
      family("referral", decode_referral, Referral{contact}),
      family("progress", decode_progress, example_progress(peer)),
      family("check-in", decode_check_in,
             CheckIn{VisitorRole::candidate, 1, 2, 3, 4, 5, true, true}),
      family("check-in answer", decode_check_in_answer, CheckInAnswer{true, 2, {contact}},
             CheckInAnswer{false, 1, {}, StartBar::completed, KeptCheckpoint{{1, 2}, 3, 4}, true}),
      family("health", decode_health, example_health()),
      family("relay header", decode_relay_header, RelayHeader{RelayKind::bulk, peer, 1, 2, 3}),
      family("tunnel proof", decode_tunnel_proof, TunnelProof{note, note}),
      family("helper guests", decode_helper_guests, HelperGuests{{peer}}),
      family("replica question", decode_replica_question,
             ReplicaQuestion{{}, 1, 2, {3}, {{4, Codec::int1, note}}}),
      family("replica head", decode_replica_head, ReplicaHead{1, 2, {3}, 4, 5, {6}, Provenance()}),
      family("piece update", decode_piece_update, PieceUpdate{1, note, {{2, Codec::int1, note}}}),
      family("sealed frame", decode_sealed_frame, SealedFrame{3, true}),
      family("punch offer", decode_punch_offer, PunchOffer{peer, 1, {"10.0.0.2", 4000}, 2}),
      family("sighting question", decode_sighting_question, SightingQuestion{peer, 1}),
      family("sighting", decode_sighting, Sighting{{"2001:db8::1", 4000}, true}),
      family("proxy reply", decode_proxy_reply, ProxyReply{200}, ProxyReply{407}, ProxyReply{}),
      family("grant", decode_signed_grant, Grant{"alice", GrantRole::helper, Bytes(32), 5, 6}),
      family("orders", decode_signed_orders, Orders{3, RunCommand::pause, {{"bob", 1}}, {2, 99}},
             Orders{.number = 4, .plan = {4, 5, 6, 7, 8, 0}}),
      family("roster", decode_roster, Roster{3, true, {{contact, "alice", "gpu-1", true}}, {note}}),
      family("block question", decode_block_question, BlockQuestion{2, 7}),
      family("opening with an owner", decode_opening,
             Hello{.run = {}, .sender = contact, .badge = {note, note, note, 2, "gpu-1"}},
             Refusal{.reason = RefusalReason::removed, .orders = note}),
  };
}

}  // namespace moshpit
