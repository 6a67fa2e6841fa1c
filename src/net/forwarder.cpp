#include "net/forwarder.hpp"

#include <span>
#include <utility>
#include <vector>

namespace moshpit {
namespace {

// For one receiver. Senders that keep to their windows stay far below this.
constexpr std::size_t forwarding_backlog_limit = std::size_t{128} << 20;

}  // namespace

Forwarder::Forwarder(Network& network) : network_(network) {
  network_.serve(Protocol::relay, *this);
}

Forwarder::~Forwarder() { network_.stop_serving(Protocol::relay); }

Task<Bytes> Forwarder::answer(Contact from, Bytes /*question*/) {
  std::vector<Contact> peers = network_.connected_peers();
  network_.loop().random().shuffle(std::span(peers));
  HelperGuests guests;
  for (const Contact& peer : peers) {
    const bool is_guest = peer.relayed && peer.id != from.id && !network_.is_observer(peer.id);
    if (is_guest && guests.peers.size() < HelperGuests::limit) guests.peers.push_back(peer.id);
  }
  co_return encode(guests);
}

void Forwarder::hear(const PeerId& from, Bytes message) {
  auto header = decode_relay_header(message);
  if (!header || header->kind >= RelayKind::route_up) return;
  const PeerId to = std::exchange(header->peer, from);
  const std::size_t bytes = message.size();
  message.resize(bytes - relay_header_size);
  append_relay_header(message, *header);
  const Priority priority = header->kind == RelayKind::bulk ? Priority::bulk : Priority::control;
  const bool has_route = !network_.is_helper(to) && network_.backlog(to) < forwarding_backlog_limit;
  if (has_route && network_.tell(to, Protocol::relay, std::move(message), priority)) {
    bytes_forwarded_ += bytes;
  } else {
    tell_route(from, to, RelayKind::route_down);
  }
}

void Forwarder::connected(const PeerId& peer) { tell_everybody(peer, RelayKind::route_up); }

void Forwarder::disconnected(const PeerId& peer, LinkEnd /*end*/) {
  tell_everybody(peer, RelayKind::route_down);
}

void Forwarder::tell_route(const PeerId& to, const PeerId& peer, RelayKind kind) {
  Bytes packet;
  append_relay_header(packet, {.kind = kind, .peer = peer});
  network_.tell(to, Protocol::relay, std::move(packet), Priority::control);
}

void Forwarder::tell_everybody(const PeerId& peer, RelayKind kind) {
  for (const Contact& other : network_.connected_peers()) {
    if (other.id != peer && !network_.is_helper(other.id)) tell_route(other.id, peer, kind);
  }
}

}  // namespace moshpit
