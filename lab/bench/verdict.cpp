#include "lab/bench/verdict.hpp"

#include <fmt/format.h>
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
  output.say(fmt::format("{} {:.4g} {}, {} {:.4g} wanted", kept() ? "kept:  " : "MISSED:", found,
                         what, direction, wanted));
}

}  // namespace moshpit
