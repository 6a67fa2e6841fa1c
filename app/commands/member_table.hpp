// The members of a run as a table for a person: what `moshpit status` prints. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/peer.hpp"

namespace moshpit {

// What it offers to late peers, as "3fa9c2d1@12": digest and step. Nothing if it offers none.
std::optional<std::string> state_of(const MemberStatus& member);

// Its lines, with a heading. `grid`: of the run.
std::vector<std::string> member_table(const Grid& grid, const std::vector<MemberStatus>& members);

}  // namespace moshpit
