#include "lab/bench/verdict.hpp"

#include <nlohmann/json.hpp>

namespace moshpit {

void Verdict::tell(const Output& output) const {
  const char* direction = bound == Bound::at_most ? "at most" : "at least";
  output.event({{"event", "verdict"},
                {"what", what},
                {"found", found},
                {"bound", direction},
                {"wanted", wanted},
                {"kept", kept()}});
}

}  // namespace moshpit
