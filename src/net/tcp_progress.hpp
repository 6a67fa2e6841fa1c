// TcpProgress: what the system's TCP knows of a connection's way.
#pragma once

#include <cstdint>
#include <optional>

#include "moshpit/time.hpp"

namespace moshpit {

struct TcpProgress {
  std::uint64_t sent = 0;       // bytes, each counted once
  std::uint64_t delivered = 0;  // of those
  std::uint64_t resent = 0;     // bytes that had been lost
  bool in_flight = false;       // something is on its way
  Duration round_trip{};        // smoothed
  Duration shortest_round_trip{};
  Duration since_acknowledged{};  // since the last ACK, also one of a window probe
};

// Nothing if the system does not tell.
std::optional<TcpProgress> progress_of(int socket);

}  // namespace moshpit
