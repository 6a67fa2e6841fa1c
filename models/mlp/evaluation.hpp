// Evaluation: how well a model does on examples that nobody trains on.
#pragma once

#include <functional>

namespace moshpit {

struct Evaluation {
  double loss = 0;      // mean cross-entropy in nats
  double accuracy = 0;  // share of examples whose class has the highest score, in [0, 1]
};

// Asked after each batch of an evaluation, which may take a small machine an hour. After a no it
// ends, and its result is that of what was looked at.
using GoesOn = std::function<bool()>;
inline bool to_the_end() { return true; }

}  // namespace moshpit
