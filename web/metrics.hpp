// A run in Prometheus's text exposition format, version 0.0.4. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "web/diagnosis.hpp"

namespace moshpit {

inline constexpr const char* metrics_type = "text/plain; version=0.0.4; charset=utf-8";

// A figure that is not known has no sample. Requires: the diagnosis is of these members.
std::string metrics_text(const RunPlan& plan, std::uint64_t step,
                         const std::vector<MemberStatus>& members,
                         const std::vector<MemberStatus>& helpers, const Diagnosis& diagnosis);

}  // namespace moshpit
