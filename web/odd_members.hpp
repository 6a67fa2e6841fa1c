// Findings on members whose optimizer settings, batch size or loss are unlike the others'. Pure.
#pragma once

#include <vector>

#include "moshpit/peer.hpp"
#include "web/diagnosis.hpp"

namespace moshpit {

// Of the kinds "settings" and "batch". Their sentences stay the same while the cause lasts.
std::vector<RunFinding> findings_on_setups(const std::vector<MemberStatus>& members);

// Of the kind "loss".
std::vector<RunFinding> findings_on_losses(const std::vector<MemberStatus>& members);

}  // namespace moshpit
