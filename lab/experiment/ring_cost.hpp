// How long a ring all-reduce takes by its lines alone. In each of its 2 (n - 1) phases every member
// sends an n-th of the vector to the next one. The vector goes round in parts: one uses the lines
// while another waits for a latency, as in every library of today.
#pragma once

#include <algorithm>
#include <cstddef>

namespace moshpit {

// So many that the last one, whose latencies no other part hides, is short.
constexpr std::size_t ring_parts = 16;

// With n members and the slowest of their lines.
inline double ring_seconds(double members, double bytes, double bytes_per_second, double latency) {
  const double phase = bytes / members / bytes_per_second;
  return 2 * (members - 1) * std::max(phase, phase / ring_parts + latency);
}

}  // namespace moshpit
