// An averaging step that a peer has begun, and the local work that it was given. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "moshpit/peer.hpp"
#include "train/step_effect.hpp"

namespace moshpit {

struct LocalWork {
  double samples = 0;
  std::uint64_t batches = 0;

  LocalWork& operator+=(const LocalWork& more) {
    samples += more.samples;
    batches += more.batches;
    return *this;
  }
  LocalWork& operator-=(const LocalWork& less) {
    batches -= std::min(batches, less.batches);
    samples = batches == 0 ? 0 : std::max(0.0, samples - less.samples);
    return *this;
  }
};

struct StepUnderWay {
  std::uint64_t number = 0;
  Averaged what = Averaged::state;
  bool takes_work = false;    // all but those that average the state between changes
  bool others_began = false;  // they began it before this peer
  bool repeats = false;       // it is given what all members held after the step before
  bool ends_run = false;
  LocalWork work{};
  bool was_discarded = false;  // that work, since the step began
  Values given{};
  Values buffers{};  // that a check was given

  // Nobody else was met, so what this peer gave is the mean. That does not hold for a change that
  // the others have averaged already: it came too late, and waits for the next step.
  bool is_lone(const StepReport& report) const {
    return !(what == Averaged::change && others_began) && met_nobody(report);
  }

  // Some of the work is in no average, and is to be handed over again.
  bool is_in_vain(const StepOutcome& outcome) const {
    return takes_work && !contains_all_of_mine(outcome) && !is_lone(outcome.report);
  }
};

}  // namespace moshpit
