// AwaitedRun: how long a peer that nobody gave the state of the run goes on, should somebody come
// back with it. A pure machine.
#pragma once

#include <chrono>

#include "moshpit/run_plan.hpp"

namespace moshpit {

class AwaitedRun {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit AwaitedRun(Time now) : last_seen_(now) {}

  // After each averaging step: whether this peer has the state of the run, and what was averaged.
  void step_settled(bool has_state, Averaged what, Time now);

  // Whether a peer without the state gives up. `is_alone`: it is connected to nobody.
  bool is_lost(bool is_alone, Time now) const;

 private:
  Time last_seen_;
  int averaged_in_vain_ = 0;  // the state, without getting that of the run
};

}  // namespace moshpit
