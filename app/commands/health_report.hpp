// The diagnosis of a run for a person: what `moshpit status` prints below its peers. Pure.
#pragma once

#include <string>
#include <vector>

#include "web/diagnosis.hpp"

namespace moshpit {

// Requires: the diagnosis is of these members.
std::vector<std::string> health_report(const Diagnosis& diagnosis,
                                       const std::vector<MemberStatus>& members,
                                       const std::vector<MemberStatus>& helpers);

}  // namespace moshpit
