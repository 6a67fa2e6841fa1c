#include "reduce/limits.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "moshpit/bandwidth_limit.hpp"
#include "reduce/partition.hpp"

namespace moshpit {
namespace {

// A round that moved less says something about latency only. Of larger ones even those that latency
// dominates are worth knowing, because the next round is as large.
constexpr std::uint64_t telling_bytes = 64u << 10;
// Weight of the newest round: three rounds forget most of a hiccup.
constexpr double newest = 0.5;
// A round in which nearly nothing moved was a failure and not a measurement; deadlines stay within
// reason.
constexpr double slowest_believed = BandwidthLimit::least;

// Whoever lies about its line stretches the deadline, and the silence that is granted, for
// everybody: it is to cost them rounds that are too long, and not the run.
constexpr double most_claimed = 16;

// For whoever has work in its loop to look at its links.
constexpr Duration shortest_turn = std::chrono::milliseconds(8);

// In a full queue, a connection can lose its packets for long, and TCP then waits as long again.
// A link that stays silent for longer is closed anyway (net/pulse.hpp).
constexpr Duration longest_backoff = std::chrono::seconds(3);

// The windows of all contributors at one author. A link of 1 Gbit/s delivers 25 MB in a round trip
// of 200 ms, and queues and retransmissions can double that time.
constexpr double author_buffer_bytes = 64 << 20;
// One contribution travels while the result of the one before comes back.
constexpr std::size_t smallest_send_window = 2;

// Of the slowest line, in seconds a byte. `moved`: vectors that a member with an equal share sends.
double pace_of(const RoundMeasurements& measured, double moved) {
  const double own = 1 / measured.goodput;
  if (moved == 0) return own;
  return std::max(own, std::min(measured.claimed / moved, most_claimed * own));
}

}  // namespace

RoundLimits round_limits(const RoundMeasurements& measured) {
  MOSHPIT_ASSERT(measured.members > 0 && measured.goodput > 0);
  const std::size_t others_count = measured.members - 1;
  const auto others = static_cast<double>(others_count);
  const double element_bytes = sizeof(float) * measured.bulk_weight;
  const double vector_bytes = static_cast<double>(measured.elements) * element_bytes;
  const double chunk_bytes =
      static_cast<double>(ChunkLayout(measured.elements).chunk_elements()) * element_bytes;
  const double moved = 2 * others / static_cast<double>(measured.members);
  const double pace = pace_of(measured, moved);
  const double most_moved = std::max(moved, 1 + (others - 1) * measured.largest_share);
  const Duration transfer =
      from_seconds(vector_bytes * std::max(moved * pace, most_moved / measured.goodput));
  const Duration lap = from_seconds(others * chunk_bytes / measured.compression * pace);
  RoundLimits limits{};
  // A packet lost twice comes again after 3 R + 600 ms, or sooner where the first loss was probed
  // for (RFC 8985). Two patiences are 4 R + 500 ms. A machine that trains on all its cores seldom
  // lets a loop thread wait for as long; whoever does is left out of one round.
  limits.silence = 2 * measured.patience +
                   std::max(4 * lap, measured.has_full_queues ? longest_backoff : Duration{0});
  limits.closing = 2 * limits.silence + transfer;
  const auto ballots = static_cast<Duration::rep>(std::clamp<std::size_t>(others_count, 1, 2));
  limits.round = 4 * transfer + (1 + ballots) * limits.closing;
  limits.turn = shortest_turn + measured.round_trip / 2;
  return limits;
}

std::size_t send_window(std::size_t members, double chunk_bytes) {
  const auto contributors = static_cast<double>(std::max<std::size_t>(members, 2) - 1);
  const double chunks = author_buffer_bytes / (contributors * std::max(chunk_bytes, 1.0));
  return std::max(smallest_send_window, static_cast<std::size_t>(chunks));
}

void Goodput::learn(std::uint64_t bytes, Duration duration) {
  if (bytes < telling_bytes || duration <= Duration::zero()) return;
  const double measured =
      std::max(slowest_believed, static_cast<double>(bytes) / seconds(duration));
  bytes_per_second_ = newest * measured + (1 - newest) * bytes_per_second_;
}

}  // namespace moshpit
