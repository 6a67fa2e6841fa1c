#include "wire/replica_messages.hpp"

#include <algorithm>
#include <cmath>

#include "replica.pb.h"
#include "wire/common.hpp"
#include "wire/provenance_messages.hpp"

namespace moshpit {
namespace {

constexpr double longest_period = 1e6;  // so that a Duration can hold it

bool is_quantity(double number) { return number >= 0 && std::isfinite(number); }

template <class Message>
void write_changes(const std::vector<EncodedChunk>& changes, Message& message) {
  for (const EncodedChunk& change : changes) {
    wire::EncodedChunk& one = *message.add_changes();
    one.set_chunk(change.chunk);
    one.set_codec(static_cast<std::uint32_t>(change.codec));
    one.set_values(std::string(as_text(change.values)));
  }
}

template <class Message>
std::optional<std::vector<EncodedChunk>> read_changes(const Message& message) {
  std::vector<EncodedChunk> changes;
  for (const wire::EncodedChunk& one : message.changes()) {
    const auto codec = codec_numbered(one.codec());
    if (!codec || one.values().empty()) return std::nullopt;
    changes.push_back({one.chunk(), *codec, to_bytes(one.values())});
  }
  return changes;
}

}  // namespace

Bytes encode(const ReplicaQuestion& question) {
  wire::ReplicaQuestion message;
  message.set_kind(static_cast<std::uint32_t>(question.kind));
  message.set_index(question.index);
  if (question.step) message.set_step(*question.step);
  message.mutable_fingerprints()->Add(question.fingerprints.begin(), question.fingerprints.end());
  write_changes(question.changes, message);
  message.set_norm(question.update.norm);
  message.set_scale(question.update.scale);
  message.set_samples(question.samples);
  message.set_period(question.period);
  message.set_results_only(question.results_only);
  message.set_insists(question.insists);
  message.set_ends_run(question.ends_run);
  message.set_until(question.until);
  message.set_holds_mirror(question.holds_mirror);
  message.set_setup(question.setup);
  return serialise(message);
}

std::optional<ReplicaQuestion> decode_replica_question(ByteView bytes) {
  using Kind = ReplicaQuestion::Kind;
  wire::ReplicaQuestion message;
  if (!parse(message, bytes) || message.kind() > static_cast<std::uint32_t>(Kind::sync) ||
      message.step() > step_limit || !is_quantity(message.norm()) ||
      !is_quantity(message.scale()) || !is_quantity(message.samples()) ||
      !is_quantity(message.period())) {
    return std::nullopt;
  }
  auto changes = read_changes(message);
  if (!changes) return std::nullopt;
  return ReplicaQuestion{static_cast<Kind>(message.kind()),
                         message.index(),
                         message.has_step() ? std::optional(message.step()) : std::nullopt,
                         {message.fingerprints().begin(), message.fingerprints().end()},
                         *std::move(changes),
                         {message.norm(), message.scale()},
                         message.samples(),
                         std::min(message.period(), longest_period),
                         message.results_only(),
                         message.insists(),
                         message.ends_run(),
                         message.until(),
                         message.holds_mirror(),
                         static_cast<std::uint16_t>(message.setup())};
}

Bytes encode(const ReplicaHead& head) {
  wire::ReplicaHead message;
  message.set_step(head.step);
  message.set_position(head.position);
  message.mutable_work()->Add(head.work.begin(), head.work.end());
  message.set_logged_steps(head.logged_steps);
  message.set_logged_rate(head.logged_rate);
  message.mutable_fingerprints()->Add(head.fingerprints.begin(), head.fingerprints.end());
  if (head.provenance) message.set_provenance(std::string(as_text(encode(*head.provenance))));
  message.set_period(head.period);
  message.set_local_step(head.local_step);
  message.set_can_merge(head.can_merge);
  message.set_fetching(head.fetching);
  if (head.pieces_downloaded) message.set_pieces_downloaded(*head.pieces_downloaded);
  message.set_verdict(static_cast<std::uint32_t>(head.verdict));
  return serialise(message);
}

std::optional<ReplicaHead> decode_replica_head(ByteView bytes) {
  wire::ReplicaHead message;
  if (!parse(message, bytes)) return std::nullopt;
  if (message.has_pieces_downloaded())
    return ReplicaHead{.pieces_downloaded = message.pieces_downloaded()};
  if (message.work().empty() || message.step() > step_limit ||
      !std::ranges::all_of(message.work(), is_quantity) || !is_quantity(message.logged_rate()) ||
      !is_quantity(message.period()) || !is_quantity(message.local_step()) ||
      message.verdict() > static_cast<std::uint32_t>(WorkVerdict::too_old)) {
    return std::nullopt;
  }
  return ReplicaHead{message.step(),
                     message.position(),
                     {message.work().begin(), message.work().end()},
                     message.logged_steps(),
                     message.logged_rate(),
                     {message.fingerprints().begin(), message.fingerprints().end()},
                     decode_provenance(as_bytes(message.provenance())),
                     static_cast<WorkVerdict>(message.verdict()),
                     std::min(message.period(), longest_period),
                     message.local_step(),
                     message.can_merge(),
                     message.fetching()};
}

Bytes encode(const PieceUpdate& update) {
  wire::PieceUpdate message;
  message.set_is_valid(true);
  message.set_step(update.step);
  message.set_values(std::string(as_text(update.values)));
  write_changes(update.changes, message);
  return serialise(message);
}

std::optional<PieceUpdate> decode_piece_update(ByteView bytes) {
  wire::PieceUpdate message;
  if (!parse_long(message, bytes) || !message.is_valid() || message.step() > step_limit) {
    return std::nullopt;
  }
  auto changes = read_changes(message);
  if (!changes) return std::nullopt;
  return PieceUpdate{message.step(), to_bytes(message.values()), *std::move(changes)};
}

}  // namespace moshpit
