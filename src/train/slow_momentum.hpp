// SlowMomentum: what RunPlan::slow_momentum adds to averages ("SlowMo", Wang et al. 2019, arXiv
// 1910.00643): the next work begins further on, by a part of what the mean has moved by.
//
// A step that averages over some of the grid's dimensions only leaves peers apart along the others.
// That is no movement, and a momentum would carry it on: so it is added when all dimensions have
// had their turn, for all the steps that took. A pure machine.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

class SlowMomentum {
 public:
  // part: from 0 to below 1.
  explicit SlowMomentum(double part, std::uint32_t fragments = 1)
      : part_(part), fragments_(fragments) {}

  // What a peer has begins anew with these parameters, which are of this step.
  void begin(std::span<const float> parameters, std::uint64_t step);
  // A step of the parameters has ended and is in `own`; `start` is the mean from which the work in
  // it begins. `lone`: what this peer had is the mean. Requires: begin() with as many parameters.
  void settle(const StepOutcome& outcome, bool lone, std::span<float> start, std::span<float> own);

 private:
  std::uint64_t period_of(std::uint64_t step) const { return (step + fragments_ - 1) / fragments_; }

  double part_;
  std::uint32_t fragments_;
  std::vector<float> mean_;   // when it was added last
  std::uint64_t period_ = 0;  // and in which period
  bool was_shared_ = true;    // with others
};

}  // namespace moshpit
