// Sides: the attendees of a step that have the same anchor, and which sides need a merge. Pure.
#pragma once

#include <vector>

#include "base/ruling.hpp"

namespace moshpit {

// A merge stops all attendees, and leaves each listener behind, who would then need the next merge.
// So beside a majority with the best anchor, these attendees are to catch up outside the rounds:
// - A side without a common anchor. It would lose its work and get whole weights either way.
// - A side that is only behind, if there are listeners and no other side needs the merge.
std::vector<bool> not_worth_a_merge(const Ruling& ruling, bool has_listeners);

}  // namespace moshpit
