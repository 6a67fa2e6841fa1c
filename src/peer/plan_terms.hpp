// The parts of a plan that peers with a pre-made invite must agree on. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/meeting.hpp"
#include "moshpit/run_plan.hpp"

namespace moshpit {

// "period is 8 and not 4, codec is int8 and not fp32", with the run's values first. Empty if the
// plans agree. `adopted` names lines of the settings that do not count.
std::string plan_difference(const RunPlan& run, const RunPlan& own,
                            const std::vector<std::string>& adopted);

// ErrorCode::incompatible, with the difference, if the peer has brought another plan.
std::optional<Error> objection_to(const RunPlan& run, const Arrival& arrival);

// Equal for plans that agree and have models of one size.
std::uint64_t plan_digest(const RunPlan& plan, const std::vector<std::string>& adopted);

// Equal for plans whose checkpoints fit each other.
std::uint64_t model_digest(const RunPlan& plan);

// Such as "500 steps".
std::string length_in_words(const RunPlan& plan);

// Such as "period from 8 to 16".
std::vector<std::string> plan_changes(const RunPlan& before, const RunPlan& after);

}  // namespace moshpit
