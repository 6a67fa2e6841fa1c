#include "train/step_effect.hpp"

#include <algorithm>
#include <cstddef>

#include "base/chunks.hpp"

namespace moshpit {

StepOutcome all_averaged(const Values& mean) {
  StepOutcome whole;
  whole.values = mean;
  whole.chunks = {ChunkOutcome::averaged};
  whole.chunk_elements = mean.size();
  return whole;
}

bool replaced_everything(const StepOutcome& outcome) {
  return std::ranges::find(outcome.chunks, ChunkOutcome::kept) == outcome.chunks.end();
}

bool replaced_nothing(const StepOutcome& outcome) {
  return std::ranges::all_of(outcome.chunks,
                             [](ChunkOutcome chunk) { return chunk == ChunkOutcome::kept; });
}

bool contains_all_of_mine(const StepOutcome& outcome) {
  return std::ranges::all_of(outcome.chunks,
                             [](ChunkOutcome chunk) { return chunk == ChunkOutcome::averaged; });
}

double weight_of(const StepOutcome& outcome, std::size_t chunk) {
  double weight = 0;
  for (const RoundReport& round : outcome.report.rounds) {
    const bool averaged = !round.chunks.empty() && round.chunks[chunk].averaged;
    if (averaged) weight = round.chunks[chunk].mean_weight;
  }
  return weight;
}

void assign_mean(const StepOutcome& outcome, std::size_t begin, std::span<float> own) {
  for_each_element(outcome, begin, own.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk != ChunkOutcome::kept) own[i - begin] = outcome.values[i];
  });
}

bool is_shared(const StepOutcome& outcome) {
  for (std::size_t chunk = 0; chunk < outcome.chunks.size(); ++chunk) {
    const auto has_others = [chunk](const RoundReport& round) {
      if (round.chunks.empty() || !round.chunks[chunk].averaged) return false;
      return MemberSet(round.chunks[chunk].contributors).reset(round.self).any();
    };
    if (std::ranges::none_of(outcome.report.rounds, has_others)) return false;
  }
  return true;
}

bool met_nobody(const StepReport& report) {
  return std::ranges::all_of(
      report.rounds, [](const RoundReport& round) { return round.outcome == RoundOutcome::alone; });
}

}  // namespace moshpit
