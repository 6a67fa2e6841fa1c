// FollowerWork: a follower's change to one fragment, which its sponsor contributes for it.
#pragma once

#include <cstdint>

#include "base/packed.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

struct FollowerWork {
  std::uint32_t fragment = 0;
  Packed change;
  double samples = 0;
  Duration took{0};
  double scale = 1;  // below 1 if the change is too large
};

}  // namespace moshpit
