// What an averaging step did for this peer, read from its outcome. Pure.
#pragma once

#include <cstddef>
#include <span>

#include "moshpit/peer.hpp"
#include "moshpit/report.hpp"

namespace moshpit {

// The outcome of a step in which all values became this mean.
StepOutcome all_averaged(const Values& mean);

// Of all chunks.
bool replaced_everything(const StepOutcome& outcome);
bool replaced_nothing(const StepOutcome& outcome);
bool contains_all_of_mine(const StepOutcome& outcome);
// Whether every chunk was averaged with somebody: who is cut off from its group ends the round too,
// with its own values alone.
bool is_shared(const StepOutcome& outcome);

// The mean weight of those whose values a chunk ended with; 0 if there is none.
double weight_of(const StepOutcome& outcome, std::size_t chunk);

// Takes the mean where there is one. `own`: the elements of the outcome from `begin` on.
void assign_mean(const StepOutcome& outcome, std::size_t begin, std::span<float> own);

// In no round was anybody else.
bool met_nobody(const StepReport& report);

}  // namespace moshpit
