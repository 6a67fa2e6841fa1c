#include "average/census_taker.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "moshpit/grid.hpp"
#include "wire/shape_messages.hpp"

namespace moshpit {
namespace {

// Peers that join or die together share one message.
constexpr Duration between_census_messages = std::chrono::milliseconds(10);

}  // namespace

// A message lists at most following_group_limit peers.
CensusTaker::CensusTaker(Network& network, std::size_t capacity, std::function<void()> changed)
    : network_(network),
      census_(network.id(), std::min<std::size_t>(capacity, following_group_limit)),
      informed_(network.loop()),
      news_(network.loop()),
      tasks_(network.loop()) {
  informed_.set();
  if (!is_counting()) return;
  network_.serve(Protocol::census, *this);
  for (const Contact& peer : network_.connected_peers()) connected(peer.id);
  changed_ = std::move(changed);
  tasks_.spawn(keep_telling());
}

CensusTaker::~CensusTaker() { network_.stop_serving(Protocol::census); }

void CensusTaker::repeat() {
  census_.repeat();
  news_.set();
}

Task<Bytes> CensusTaker::answer(Contact /*from*/, Bytes /*question*/) { co_return Bytes(); }

void CensusTaker::hear(const PeerId& from, Bytes message) {
  auto entry = decode_roll_entry(message);
  if (!entry) return;
  census_.hear(from, std::move(entry->members));
  recount();
}

void CensusTaker::connected(const PeerId& peer) {
  if (network_.is_observer(peer)) return;
  census_.linked(peer);
  recount();
}

void CensusTaker::disconnected(const PeerId& peer, LinkEnd /*end*/) {
  census_.unlinked(peer);
  recount();
}

void CensusTaker::recount() {
  news_.set();
  const std::size_t before = std::exchange(peers_, census_.peers());
  if (peers_ != before && changed_) changed_();
  census_.is_informed() ? informed_.set() : informed_.reset();
}

Task<> CensusTaker::keep_telling() {
  while (true) {
    news_.reset();
    for (const PeerId& peer : census_.take_due()) {
      const RollEntry entry{census_.own_members()};
      network_.tell(peer, Protocol::census, encode(entry), Priority::control);
    }
    co_await network_.loop().sleep_for(between_census_messages);
    co_await news_.wait();  // no deadline: links change or they do not
  }
}

}  // namespace moshpit
