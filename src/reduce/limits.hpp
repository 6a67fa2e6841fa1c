// RoundLimits: how long one round waits for whom. Pure; fixed when the group was assembled
// (docs/internals/take-over.md, "Time").
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "moshpit/report.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

struct RoundLimits {
  // Who owes something and is silent for this long is suspected: left out of the chunks that it has
  // not sent, and taken over for.
  Duration silence;
  // So long before the deadline an author closes its collections, so that one more author may be
  // lost and the results still reach everybody.
  Duration closing;
  // The round has finished or failed after this long, whatever happens.
  Duration round;
  // Members that would take over for somebody call one after the other, so far apart.
  Duration turn;
};

// What the limits follow from.
struct RoundMeasurements {
  std::size_t members = 2;
  std::size_t elements = 0;
  Duration patience{0};  // the longest with any member (RoundTrip::patience): one lost packet
  double goodput = 0;  // bytes per second that this peer moves in one direction, all links together
  // Seconds a byte of the vector that the slowest line needs, as its owner claims (shares.hpp).
  double claimed = 0;
  double largest_share = 0;  // of the vector, that one member owns
  double bulk_weight = 1;    // bytes that one of the vector stands for (Transport)
  Duration round_trip{0};    // the longest to any member that was measured
  double compression = 1;    // how many times smaller the codec makes a chunk
  bool has_full_queues = false;
};

// turn     = 8 ms + round_trip / 2: the time in which a call reaches the others
// pace     = 1 / goodput, or that of a slower line as its owner claims, at most 16 times as long
// transfer = 2 (n-1)/n * 4 elements * pace: what each member sends, and receives, in a butterfly;
//            (1 + (n-2) w) * 4 elements / goodput if that is longer, w: the largest share
// lap      = (n-1) encoded chunks * pace: a member that serves its links in turn is back at one
// silence  = 2 patience + 4 laps: one lost packet, or two in a row where the system probes for the
//            first, or where a round trip takes 100 ms; at least 3 s for the laps with full queues
// closing  = 2 silence + transfer
// round    = 4 transfer + (1 + f) closing, f = min(2, n - 1): links four times slower than
//            measured, and f ballots
// Requires: at least one member and a goodput above zero.
RoundLimits round_limits(const RoundMeasurements& measured);

// How many contributions a member may send to one author ahead of that author's results
// (docs/internals/data-path.md). Every member computes the same number.
std::size_t send_window(std::size_t members, double chunk_bytes);

// Learns the goodput from the rounds that were run.
class Goodput {
 public:
  // 32 Mbit/s, the upstream of an ordinary home line: whoever has more is measured after one round,
  // and whoever has a quarter of it still meets the deadline of its first round.
  static constexpr double at_first = 4e6;

  explicit Goodput(double bytes_per_second = at_first) : bytes_per_second_(bytes_per_second) {}

  double bytes_per_second() const { return bytes_per_second_; }

  // The larger of the bytes sent and received in a round, and how long it took.
  void learn(std::uint64_t bytes, Duration duration);

 private:
  double bytes_per_second_;
};

}  // namespace moshpit
