// How many threads simulated swarms are run on, if nobody says.
#pragma once

#include <algorithm>
#include <cstddef>
#include <thread>

namespace moshpit {

inline std::size_t cores() { return std::max(1u, std::thread::hardware_concurrency()); }

// In one swarm. Small ones have too little to do in a window (sim/world.hpp) to share it out.
inline std::size_t threads_for(std::size_t peers) {
  constexpr std::size_t peers_a_thread = 64;
  constexpr std::size_t most = 64;
  return std::min({cores(), most, 1 + peers / peers_a_thread});
}

// How many of several swarms are run at a time, each on one thread, which never waits for another.
// Where even one takes gigabytes, one at a time.
inline std::size_t swarms_at_a_time(std::size_t peers, std::size_t swarms) {
  constexpr std::size_t small = 1024;
  return peers <= small ? std::min(cores(), swarms) : 1;
}

}  // namespace moshpit
