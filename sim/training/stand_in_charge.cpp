#include "sim/training/stand_in_charge.hpp"

#include <algorithm>
#include <vector>

#include "base/codec_traits.hpp"
#include "codec/chunk_packer.hpp"
#include "codec/codec.hpp"
#include "net/network.hpp"
#include "wire/chunk.hpp"
#include "wire/envelope.hpp"
#include "wire/fleet_messages.hpp"
#include "wire/relay_packet.hpp"
#include "wire/replica_messages.hpp"
#include "wire/state_pieces.hpp"
#include "wire/train_messages.hpp"

namespace moshpit::sim {
namespace {

// The share of values in the frames of a full chunk in int1.
double usual_share_of_values() {
  const auto values = static_cast<double>(2 * encoded_size(Codec::int1, 256));
  constexpr double headers = 40;  // of a contribution and a result, in parts of a few chunks
  return values / (values + 2 * seed_size + headers);
}

// A packed chunk has one seed, however long it is.
std::size_t value_bytes(Codec codec, ByteView chunk) {
  return chunk.size() - std::min(chunk.size(), has_scales(codec) ? seed_size : 0);
}

std::size_t value_bytes(const std::vector<EncodedChunk>& chunks) {
  std::size_t bytes = 0;
  for (const EncodedChunk& chunk : chunks) bytes += value_bytes(chunk.codec, chunk.values);
  return bytes;
}

// An answer does not name its protocol.
std::size_t value_bytes_of_answer(ByteView payload) {
  if (const auto update = decode_piece_update(payload)) {
    return update->values.size() + value_bytes(update->changes);
  }
  const bool is_piece =
      payload.size() >= smallest_state_piece && decode_state_piece(to_bytes(payload));
  return is_piece ? payload.size() : 0;
}

// A tunnel is encrypted, so this is an estimate.
std::size_t value_bytes_of_segment(ByteView packet) {
  const auto header = decode_relay_header(packet);
  constexpr std::size_t overhead = relay_header_size + SealedFrame::overhead + envelope_size;
  if (!header || header->kind != RelayKind::bulk || packet.size() < overhead) return 0;
  return static_cast<std::size_t>(static_cast<double>(packet.size() - overhead) *
                                  usual_share_of_values());
}

// Every message that carries values of the model needs a case here.
std::size_t value_bytes(const Envelope& envelope, ByteView payload) {
  if (envelope.kind == FrameKind::answer) return value_bytes_of_answer(payload);
  switch (static_cast<Protocol>(envelope.protocol)) {
    case Protocol::reduce: {
      const auto chunk = decode_chunk(payload);
      return chunk ? value_bytes(chunk->header.codec, chunk->values) : 0;
    }
    case Protocol::fleet: {
      const auto message = decode_fleet_message(payload);
      const StepPart* const part = message ? std::get_if<StepPart>(&*message) : nullptr;
      if (part == nullptr) return 0;
      std::size_t bytes = 0;
      for (const StepPart::Chunk& chunk : part->chunks)
        bytes += value_bytes(part->codec, chunk.values.view());
      return bytes;
    }
    case Protocol::pieces: {
      const auto question = decode_replica_question(payload);
      return question ? value_bytes(question->changes) : 0;
    }
    case Protocol::relay:
      return value_bytes_of_segment(payload);
    default:
      return 0;
  }
}

}  // namespace

std::size_t stand_in_charge(ByteView frame) {
  const auto envelope = open_envelope(frame);
  const std::size_t values = envelope ? value_bytes(*envelope, payload_of(frame)) : 0;
  return frame.size() + (stand_in_scale - 1) * values;
}

double stand_in_bulk_weight() { return 1 + (stand_in_scale - 1) * usual_share_of_values(); }

}  // namespace moshpit::sim
