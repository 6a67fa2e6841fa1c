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

// The lines below the table, which say what its counts are.
inline constexpr const char* member_legend =
    "  averaging step: how many times the run had averaged at the peer's last report\n"
    "  local steps: the training steps of that peer alone\n"
    "  state hash: the peer's copy of the shared model, as HASH@AVERAGING_STEP";

}  // namespace moshpit
