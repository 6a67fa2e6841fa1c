// Tunnels: a peer's links through helpers, to peers that it cannot dial. The Network uses them like
// any other link. Pure parts: tunnel.hpp; forwarder.hpp is the helper's side. One thread: the
// loop's.
//
// A helper can neither read nor change what it passes on (tunnel_cipher.hpp).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "loop/event.hpp"
#include "net/handshake.hpp"
#include "net/network.hpp"
#include "net/tunnel.hpp"
#include "wire/relay_packet.hpp"

namespace moshpit {

class Tunnels final : public Service {
 public:
  // The links that it has given to the network end with it.
  explicit Tunnels(Network& network);
  Tunnels(const Tunnels&) = delete;
  Tunnels& operator=(const Tunnels&) = delete;
  ~Tunnels() override;

  // With a link to this peer.
  const std::set<PeerId>& helpers() const { return helpers_; }
  // Is set when a helper connects.
  Event& new_helper() { return new_helper_; }
  // Whether a tunnel has ended because a frame was changed on its way.
  bool has_seen_damage() const { return has_seen_damage_; }

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& from, Bytes message) override;
  void connected(const PeerId& peer) override;
  void disconnected(const PeerId& peer, LinkEnd end) override;

 private:
  class End;
  using Key = std::pair<PeerId, std::uint64_t>;  // the other peer, and the tunnel's number

  std::unique_ptr<Link> open(const Key& key, Role role);
  void forget(const Key& key);
  std::size_t window_of(const Tunnel& tunnel) const;

  Network& network_;
  std::set<PeerId> helpers_;
  Event new_helper_;
  bool has_seen_damage_ = false;
  std::map<Key, End*> ends_;  // the network owns them
  std::deque<Key> closed_;    // the latest, whose first segment may still come through a helper
};

}  // namespace moshpit
