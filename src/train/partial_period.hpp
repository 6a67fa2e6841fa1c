// PartialPeriod: the local steps that a peer has made since its last averaging step, as a
// checkpoint keeps them. Pure.
#pragma once

#include <cstdint>
#include <vector>

namespace moshpit {

struct PartialPeriod {
  std::uint64_t steps = 0;
  // Only in outer mode, where the state holds the parameters of the last outer step.
  double samples = 0;
  std::vector<float> parameters;
};

}  // namespace moshpit
