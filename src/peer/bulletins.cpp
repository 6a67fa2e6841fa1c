#include "peer/bulletins.hpp"

#include <utility>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {
namespace {

// Bytes a second, to all peers together. Bulletins that come faster replace each other.
constexpr double bulletin_bandwidth = 100e3;

}  // namespace

Bulletins::Bulletins(Network& network) : network_(network), tasks_(network.loop()) {
  network_.serve(Protocol::bulletin, *this);
}

Bulletins::~Bulletins() { network_.stop_serving(Protocol::bulletin); }

void Bulletins::post(std::string own) {
  if (own == own_) return;
  own_ = std::move(own);
  has_changed_ = true;
  if (!std::exchange(is_sending_, true)) tasks_.spawn(send_while_changed());
}

Task<> Bulletins::send_while_changed() {
  while (std::exchange(has_changed_, false)) {
    const std::vector<Contact> peers = network_.connected_peers();
    for (const Contact& peer : peers) connected(peer.id);
    const Duration pause =
        from_seconds(static_cast<double>(peers.size() * own_.size()) / bulletin_bandwidth);
    co_await network_.loop().sleep_for(pause);
  }
  is_sending_ = false;
}

void Bulletins::connected(const PeerId& peer) {
  if (own_.empty() || network_.is_observer(peer)) return;
  network_.tell(peer, Protocol::bulletin, to_bytes(own_), Priority::control);
}

void Bulletins::hear(const PeerId& from, Bytes message) {
  if (message.size() <= Peer::bulletin_limit && !network_.is_observer(from))
    others_[from] = as_text(message);
}

}  // namespace moshpit
