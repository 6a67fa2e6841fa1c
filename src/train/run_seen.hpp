// RunSeen: what the other peers are known to have done. Pure.
#pragma once

#include <cstdint>

#include "moshpit/time.hpp"

namespace moshpit {

struct RunSeen {
  std::uint64_t newest_step = 0;
  bool batch_reached = false;  // collective: all samples together are as many as the plan asks
  Time now{};                  // of a clock that goes on while the machine sleeps
};

}  // namespace moshpit
