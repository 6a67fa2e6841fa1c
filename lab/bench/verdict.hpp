// Verdict: a measurement beside a reference figure, as the JSON event "verdict". It is part of the
// --json output only, and never decides an exit code.
#pragma once

#include <string>

#include "app/system/output.hpp"

namespace moshpit {

struct Verdict {
  enum class Bound { at_most, at_least };

  std::string what;  // as "times as long as gloo-ring"
  double found = 0;
  Bound bound = Bound::at_most;
  double wanted = 0;

  bool kept() const { return bound == Bound::at_most ? found <= wanted : found >= wanted; }
  void tell(const Output& output) const;
};

}  // namespace moshpit
