// Messages of Protocol::relay: what a helper passes on between two peers that cannot connect.
//
// A packet is its payload, then u64 tunnel, control, bulk and latest (little-endian), u8 kind, u8
// ends_frame and the peer id. The header comes last, so that a helper can put the sender in the
// place of the receiver without moving the payload. Foreign bytes: decoders never assert.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

// The numbers are part of the wire format.
enum class RelayKind : std::uint8_t {
  control = 1,  // the control segment with the number `control`
  bulk = 2,     // the bulk segment with the number `bulk`; `control` control segments precede it
  ack = 3,      // so many segments of each kind are complete
  close = 4,    // the tunnel ends after so many segments of each kind
  // From the helper itself. Packets to and from `peer` may have been lost.
  route_up = 5,    // it has a new link to `peer`
  route_down = 6,  // it has no link to `peer`
};

struct RelayHeader {
  RelayKind kind = RelayKind::ack;
  PeerId peer{};  // the receiver on the way to a helper, and the sender on the way from it
  std::uint64_t tunnel = 0;
  std::uint64_t control = 0;
  std::uint64_t bulk = 0;
  std::uint64_t latest = 0;  // of an ack: 1 + the number of the bulk segment that it answers, or 0
  bool ends_frame = false;   // of a segment

  bool operator==(const RelayHeader&) const = default;
};

inline constexpr std::size_t relay_header_size = 4 * 8 + 2 + 32;

// A control frame waits behind one segment at most. The header adds 0.1 %.
inline constexpr std::size_t relay_segment_limit = std::size_t{60} << 10;

void append_relay_header(Bytes& packet, const RelayHeader& header);
// Nothing if the kind is unknown or the size is wrong.
std::optional<RelayHeader> decode_relay_header(ByteView packet);

// The acceptor's first frame in a tunnel, and the dialler's second (net/tunnel_cipher.hpp).
struct TunnelProof {
  Bytes public_key;
  Bytes signature;
  Digest key_share{};  // an ephemeral X25519 key
};

// Every later frame is its ciphertext, this as u64 and u8, and a tag that covers both.
struct SealedFrame {
  static constexpr std::size_t trailer_size = 9;
  static constexpr std::size_t tag_size = 16;
  static constexpr std::size_t overhead = trailer_size + tag_size;

  std::uint64_t control_frames = 0;  // that were sent before it
  bool is_bulk = false;
};

// With room for the tag.
Bytes encode(const SealedFrame& trailer);
std::optional<SealedFrame> decode_sealed_frame(ByteView frame);

Bytes encode(const TunnelProof& proof);
std::optional<TunnelProof> decode_tunnel_proof(ByteView bytes);

// The answer to any question: outbound-only trainers that have a link to the helper.
struct HelperGuests {
  static constexpr std::size_t limit = 16;  // the largest group of an automatic grid
  std::vector<PeerId> peers;
};

Bytes encode(const HelperGuests& guests);
std::optional<HelperGuests> decode_helper_guests(ByteView bytes);

}  // namespace moshpit
