// Debt: what a lossy codec has rounded off of this peer's contributions, and of means that it was
// the author of, from one step to the next one of the same kind (docs/reference/codecs.md). Pure.
//
// It is never more than one step has rounded off, and only changes hands: a step begins and ends
// without a look at the vector, however long that is.
#pragma once

#include <vector>

#include "reduce/weighted_vector.hpp"

namespace moshpit {

class Debt {
 public:
  // Gives the vector of a step what is owed of one as long.
  void pay_with(WeightedVector& vector);

  // The step is over: takes what the vector still owes.
  void take_back(WeightedVector& vector);

 private:
  Values owed_;
  std::vector<double> weights_;  // of what it was rounded off of, one a chunk
};

}  // namespace moshpit
