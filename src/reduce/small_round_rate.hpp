// SmallRoundRate: the bandwidth that a member claims while its rounds are too small for a PeakRate.
// Pure (docs/internals/networking.md, "Bandwidth shares").
//
// A member hands its links most of a vector when a round begins. If much of that is still waiting
// after one window, what has arrived is the rate of its uplink. Otherwise the member knows only
// that it is fast enough, and claims as much as the best of the others.
#pragma once

#include <cstddef>
#include <deque>

#include "moshpit/time.hpp"

namespace moshpit {

// A member's links, one window after the beginning of a round. In bytes.
struct RoundStart {
  double vector = 0;
  double arrived = 0;
  double waiting = 0;
  Duration window{0};
};

class SmallRoundRate {
 public:
  // `best_claim`: of the other members, or 0.
  void learn(const RoundStart& start, double best_claim);
  // 0 while no member's link holds the rounds up.
  double bytes_per_second() const;

 private:
  struct Sample {
    double rate = 0;
    bool was_full = false;
  };

  std::deque<Sample> samples_;
  double best_claim_ = 0;
};

}  // namespace moshpit
