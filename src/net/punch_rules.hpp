// When a peer may try to punch a hole, and where to. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "moshpit/time.hpp"
#include "net/punch.hpp"
#include "wire/punch_messages.hpp"

namespace moshpit {

// A success counts too, so that a direct path that keeps breaking gives way to the relay.
class PunchBudget {
 public:
  static constexpr std::uint32_t attempts = 4;  // for each peer
  static constexpr Duration renewed_after = std::chrono::minutes(10);

  // Returns the number of the attempt, from 0, or nothing if none is left.
  std::optional<std::uint32_t> take(const PeerId& peer, Time now);

 private:
  struct Used {
    Time since;
    std::uint32_t attempts = 0;
  };
  std::map<PeerId, Used> used_;
};

// The target is what the helper has seen. Only a neighbour is believed a private address.
Punch plan_punch(const PeerId& peer, const PunchOffer& theirs, const Sighting& seen, bool opens);

}  // namespace moshpit
