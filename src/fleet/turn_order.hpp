// Who attends a step in a fleet that is larger than a group. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "fleet/call_maker.hpp"

namespace moshpit {

// Sorts the members by their claim to attend a step of that fragment, and marks those that take
// turns. Requires: the oldest come first.
void order_by_turn(std::span<Enrolment*> members, std::uint32_t fragment);

}  // namespace moshpit
