// Effort: the share of one core that computing takes, as on a slower machine. One thread.
#pragma once

#include <chrono>

#include "app/system/interrupt.hpp"
#include "models/mlp/evaluation.hpp"

namespace moshpit {

class Effort {
 public:
  // Of 1 there is no rest. `interrupt` outlives this, and ends any.
  Effort(double share, const Interrupt& interrupt);

  // After some work: until all since the last rest has taken as long as with such a share of a
  // core, or until `goes_on`, which is asked every second, says no. What it waited for others is
  // part of that.
  void rest(const GoesOn& goes_on = to_the_end);

 private:
  void begin();

  double share_;
  const Interrupt& interrupt_;
  std::chrono::steady_clock::time_point began_;
  std::chrono::nanoseconds busy_{0};  // this thread, until then
};

}  // namespace moshpit
