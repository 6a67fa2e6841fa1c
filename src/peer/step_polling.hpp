// How a peer with a watch-only invite follows the global step and the grid. Members send it nothing
// of their own accord, so it asks. One thread: the loop's.
#pragma once

#include "loop/task.hpp"
#include "peer/participant.hpp"

namespace moshpit {

// Never ends. Requires: the participant has joined.
Task<> poll_global_step(Participant& participant);

}  // namespace moshpit
