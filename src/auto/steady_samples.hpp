// SteadySamples: what a peer's turns usually weigh. Peers that drift are far apart, so noise in
// their weights would shake the mean. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "auto/recent_values.hpp"
#include "auto/sketch_trend.hpp"

namespace moshpit {

class SteadySamples {
 public:
  explicit SteadySamples(std::size_t fragments) : recent_(5 * fragments), usual_(fragments) {}

  // Returns a running mean of the fragment's turns. A pause or an outage is no noise, and its
  // samples count as they are.
  double add(std::uint32_t fragment, double samples) {
    if (samples <= 0) return 0;
    recent_.add(samples);
    TurnMean& usual = usual_[fragment];
    if (samples > 2 * usual.value() || usual.value() > 2 * samples) usual = {};
    return usual.add(samples);
  }
  // Of any fragment. The short turns at a run's end do not change it. 0 before the first turn.
  double median() const { return recent_.median(); }

 private:
  RecentValues recent_;
  std::vector<TurnMean> usual_;
};

}  // namespace moshpit
