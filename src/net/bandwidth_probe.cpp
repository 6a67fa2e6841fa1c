#include "net/bandwidth_probe.hpp"

#include <algorithm>
#include <utility>

#include "loop/task_group.hpp"

namespace moshpit {
namespace {

// Bursts double up to this size, which also opens TCP's window.
constexpr std::size_t largest_probe_burst = 32;
// A burst that takes so long is precise enough.
constexpr Duration probe_long_enough = std::chrono::milliseconds(250);
// For one block at 26 kB/s.
constexpr Duration probe_timeout = std::chrono::seconds(5);

Task<> move_block(Network& network, Contact peer, ProbeDirection direction, std::size_t& moved,
                  bool& was_answered) {
  const bool uploads = direction == ProbeDirection::upload;
  Bytes question(uploads ? BandwidthProbe::block_size : 0);
  const Time deadline = network.loop().now() + probe_timeout;
  const auto answer = co_await network.ask(peer, Protocol::probe, std::move(question), deadline);
  was_answered = was_answered || answer.ok();
  if (answer && answer->size() == (uploads ? 1 : BandwidthProbe::block_size)) ++moved;
}

}  // namespace

BandwidthProbe::BandwidthProbe(Network& network)
    : network_(network), refilled_at_(network.loop().now()) {
  network_.serve(Protocol::probe, *this);
}

BandwidthProbe::~BandwidthProbe() { network_.stop_serving(Protocol::probe); }

Task<Bytes> BandwidthProbe::answer(Contact /*from*/, Bytes question) {
  const Time now = network_.loop().now();
  const Time refilled_at = std::max(refilled_at_, now) + block_refills_in;
  const bool is_probe = question.empty() || question.size() == block_size;
  if (!is_probe || refilled_at - now > budget_blocks * block_refills_in) co_return Bytes();
  refilled_at_ = refilled_at;
  co_return Bytes(question.empty() ? block_size : 1);
}

Task<std::optional<double>> measure_bandwidth(Network& network, Contact peer,
                                              ProbeDirection direction) {
  Loop& loop = network.loop();
  std::optional<double> rate;
  bool was_answered = false;
  for (std::size_t blocks = 1; blocks <= largest_probe_burst; blocks *= 2) {
    const Duration round_trip = network.round_trip(peer.id).value_or(Duration{0});
    const Time began = loop.now();
    std::size_t moved = 0;
    TaskGroup burst(loop);
    for (std::size_t i = 0; i < blocks; ++i)
      burst.spawn(move_block(network, peer, direction, moved, was_answered));
    co_await burst.join();  // each question has a deadline
    if (moved < blocks) break;
    // The round trip is an estimate, so it may explain half of the time at most.
    const Duration took = loop.now() - began;
    const Duration moving = std::max({took - round_trip, took / 2, Duration{1}});
    rate = static_cast<double>(blocks * BandwidthProbe::block_size) / seconds(moving);
    if (took - round_trip >= probe_long_enough) break;
  }
  co_return was_answered ? rate : 0;
}

}  // namespace moshpit
