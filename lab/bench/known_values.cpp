#include "lab/bench/known_values.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "lab/bench/known_sequence.hpp"

namespace moshpit {
namespace {

KnownSequence values_of(const PeerId& member, std::uint64_t step) {
  return {read_little_endian<std::uint64_t>(member.bytes), step};
}

}  // namespace

Values known_values(const PeerId& member, std::uint64_t step, std::uint64_t elements,
                    Values spare) {
  return Values::written(elements, std::move(spare),
                         [&](std::span<float> values) { values_of(member, step).copy_to(values); });
}

double error_of(const RoundReport& round, std::uint64_t step, std::span<const float> values) {
  double worst = 0;
  for (const ChunkReport& chunk : round.chunks) {
    std::vector<KnownSequence> contributors;
    for (std::size_t i = 0; i < round.members.size(); ++i) {
      const bool in = chunk.averaged ? chunk.contributors[i] : i == round.self;
      if (in) contributors.push_back(values_of(round.members[i], step));
    }
    const auto part = values.subspan(chunk.begin, chunk.end - chunk.begin);
    worst = std::max(worst, error_of_mean(part, chunk.begin, contributors));
  }
  return worst;
}

double error_of(const StepOutcome& outcome) {
  return error_of(outcome.report.rounds.front(), outcome.report.step, outcome.values);
}

}  // namespace moshpit
