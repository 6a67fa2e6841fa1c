// Forwarder: a helper's side of Protocol::relay. It passes packets on between the peers that have a
// link to it, and knows nothing of their tunnels (tunnel.hpp). One thread: the loop's.
#pragma once

#include <cstdint>

#include "net/network.hpp"
#include "wire/relay_packet.hpp"

namespace moshpit {

class Forwarder final : public Service {
 public:
  explicit Forwarder(Network& network);
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;
  ~Forwarder() override;

  std::uint64_t bytes_forwarded() const { return bytes_forwarded_; }

  // Names some of the outbound-only trainers here, so that they find each other.
  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& from, Bytes message) override;
  void connected(const PeerId& peer) override;
  void disconnected(const PeerId& peer, LinkEnd end) override;

 private:
  void tell_route(const PeerId& to, const PeerId& peer, RelayKind kind);
  void tell_everybody(const PeerId& peer, RelayKind kind);

  Network& network_;
  std::uint64_t bytes_forwarded_ = 0;
};

}  // namespace moshpit
