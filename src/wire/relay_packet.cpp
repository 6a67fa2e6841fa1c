#include "wire/relay_packet.hpp"

#include <algorithm>

namespace moshpit {
namespace {

constexpr std::size_t relayed_id_size = PeerId().bytes.size();

PeerId relayed_id(ByteView bytes) {
  PeerId id;
  std::ranges::copy(bytes.first(relayed_id_size), id.bytes.begin());
  return id;
}

}  // namespace

void append_relay_header(Bytes& packet, const RelayHeader& header) {
  for (const std::uint64_t field : {header.tunnel, header.control, header.bulk, header.latest}) {
    append_little_endian(packet, field);
  }
  packet.push_back(static_cast<std::byte>(header.kind));
  packet.push_back(static_cast<std::byte>(header.ends_frame));
  append(packet, header.peer.bytes);
}

std::optional<RelayHeader> decode_relay_header(ByteView packet) {
  if (packet.size() < relay_header_size) return std::nullopt;
  ByteView rest = packet.last(relay_header_size);
  RelayHeader header;
  for (std::uint64_t* field : {&header.tunnel, &header.control, &header.bulk, &header.latest}) {
    *field = read_little_endian<std::uint64_t>(rest);
    rest = rest.subspan(sizeof(std::uint64_t));
  }
  header.kind = static_cast<RelayKind>(rest[0]);
  header.ends_frame = rest[1] != std::byte{0};
  header.peer = relayed_id(rest.subspan(2));
  if (header.kind < RelayKind::control || header.kind > RelayKind::route_down) return std::nullopt;
  const std::size_t payload_limit = header.kind <= RelayKind::bulk ? relay_segment_limit : 0;
  if (packet.size() - relay_header_size > payload_limit) return std::nullopt;
  return header;
}

Bytes encode(const TunnelProof& proof) {
  Bytes bytes{static_cast<std::byte>(proof.public_key.size())};
  append(bytes, proof.public_key);
  append(bytes, proof.signature);
  append(bytes, proof.key_share);
  return bytes;
}

std::optional<TunnelProof> decode_tunnel_proof(ByteView bytes) {
  Digest share{};
  if (bytes.size() <= share.size()) return std::nullopt;
  std::ranges::copy(bytes.last(share.size()), share.begin());
  bytes = bytes.first(bytes.size() - share.size());
  const auto key_size = std::to_integer<std::size_t>(bytes.front());
  if (bytes.size() <= key_size) return std::nullopt;
  return TunnelProof{to_bytes(bytes.subspan(1, key_size)), to_bytes(bytes.subspan(1 + key_size)),
                     share};
}

Bytes encode(const SealedFrame& trailer) {
  Bytes bytes;
  append_little_endian(bytes, trailer.control_frames);
  bytes.push_back(static_cast<std::byte>(trailer.is_bulk));
  bytes.resize(SealedFrame::overhead);
  return bytes;
}

std::optional<SealedFrame> decode_sealed_frame(ByteView frame) {
  if (frame.size() < SealedFrame::overhead) return std::nullopt;
  const ByteView trailer = frame.last(SealedFrame::overhead).first(SealedFrame::trailer_size);
  return SealedFrame{read_little_endian<std::uint64_t>(trailer), trailer.back() != std::byte{0}};
}

Bytes encode(const HelperGuests& guests) {
  Bytes bytes;
  for (const PeerId& peer : guests.peers) append(bytes, peer.bytes);
  return bytes;
}

std::optional<HelperGuests> decode_helper_guests(ByteView bytes) {
  if (bytes.size() % relayed_id_size != 0) return std::nullopt;
  if (bytes.size() > HelperGuests::limit * relayed_id_size) return std::nullopt;
  HelperGuests guests;
  for (; !bytes.empty(); bytes = bytes.subspan(relayed_id_size)) {
    guests.peers.push_back(relayed_id(bytes));
  }
  return guests;
}

}  // namespace moshpit
