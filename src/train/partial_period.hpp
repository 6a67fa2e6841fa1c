// PartialPeriod: the local steps that a peer has made since its last averaging step, as a
// checkpoint keeps them. Pure.
#pragma once

#include <cstdint>

namespace moshpit {

struct PartialPeriod {
  std::uint64_t steps = 0;
  // Of work that the state lacks. Unless this is 0, the checkpoint has the local parameters too, or
  // in collective mode the mean gradient.
  double samples = 0;
};

}  // namespace moshpit
