// A download of the run's state whose timeout counts only while nothing arrives. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "moshpit/peer.hpp"

namespace moshpit {

// Where another state is taken, what is here of it may be less than of the one before.
inline Result<RunState> download_while_it_comes(Peer& peer, Duration timeout, Values own) {
  // What was asked for before is still on its way, and what is asked for anew comes behind it.
  const Duration longer = 2 * std::min(timeout, Duration::max() / 2);
  std::uint64_t received = 0;
  Result<RunState> state = peer.download_state(timeout, std::move(own));
  while (!state) {
    const auto progress = peer.snapshot().download;
    if (!progress || progress->bytes_received <= received) break;
    received = progress->bytes_received;
    state = peer.download_state(longer);  // goes on with what it was told at first
  }
  return state;
}

}  // namespace moshpit
