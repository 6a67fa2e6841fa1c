// FollowerWork: a follower's change to one fragment, which its sponsor contributes for it.
#pragma once

#include <cstdint>
#include <vector>

#include "base/fragments.hpp"
#include "base/shared_bytes.hpp"

namespace moshpit {

struct FollowerWork {
  struct Piece {
    Range range;         // in the fragment
    SharedBytes change;  // in int1
  };

  std::uint32_t fragment = 0;
  std::vector<Piece> pieces;  // they cover it
  double samples = 0;
  Duration took{0};
};

}  // namespace moshpit
