// The keys that run.json and `moshpit status --json` share (docs/reference/json.md). Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "web/contributions.hpp"
#include "web/diagnosis.hpp"

namespace moshpit {

// Each adds its keys to an object. Requires: the member is one of those diagnosed.
void add_run_health(nlohmann::json& run, const Diagnosis& diagnosis,
                    const std::vector<MemberStatus>& helpers);
void add_member_health(nlohmann::json& object, const MemberStatus& member,
                       const Diagnosis& diagnosis);

const char* name_of(RunCondition state);
nlohmann::json json_of_contributors(const std::vector<Contributor>& contributors);

}  // namespace moshpit
