// BandwidthProbe: lets `moshpit doctor` measure the bandwidth to this peer. One thread: the loop's.
//
// An empty question gets one block as its answer, and a question of one block gets one byte. All
// askers share one small budget, so that probes cannot slow a run down for long.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "loop/task.hpp"
#include "net/network.hpp"

namespace moshpit {

class BandwidthProbe final : public Service {
 public:
  // Above 64 KiB, so that pings overtake it (conversation.cpp).
  static constexpr std::size_t block_size = std::size_t{128} << 10;
  // The budget is 32 MiB, enough for two measurements in both directions. It refills at 1 MiB/s.
  static constexpr std::int64_t budget_blocks = 256;
  static constexpr Duration block_refills_in = std::chrono::milliseconds(125);

  explicit BandwidthProbe(Network& network);
  BandwidthProbe(const BandwidthProbe&) = delete;
  BandwidthProbe& operator=(const BandwidthProbe&) = delete;
  ~BandwidthProbe() override;

  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

 private:
  Network& network_;
  Time refilled_at_;  // from then on the budget is whole again
};

enum class ProbeDirection : std::uint8_t { upload, download };

// Bytes per second: 0 if no block moves within 5 s, and nothing if the peer refuses. Moves less
// than 8 MiB, and on a slow link only what takes about a second.
Task<std::optional<double>> measure_bandwidth(Network& network, Contact peer,
                                              ProbeDirection direction);

}  // namespace moshpit
