#include <bit>
#include <cstdint>

#include "base/assert.hpp"
#include "base/chunks.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {
namespace {

// Bit patterns, not values: a zero whose sign the owner changed has moved.
bool same_bits(float a, float b) {
  return std::bit_cast<std::uint32_t>(a) == std::bit_cast<std::uint32_t>(b);
}

}  // namespace

void apply_outcome(const StepOutcome& outcome, std::span<const float> snapshot,
                   std::span<float> carried, std::span<float> own) {
  if (outcome.values.empty()) return;  // nothing was averaged
  MOSHPIT_ASSERT(own.size() == snapshot.size() && own.size() == carried.size());
  MOSHPIT_ASSERT(own.size() <= outcome.values.size());
  for_each_element(outcome, 0, own.size(), [&](std::size_t i, ChunkOutcome chunk) {
    if (chunk == ChunkOutcome::kept) return;
    const float mean = outcome.values[i];
    const float start = chunk == ChunkOutcome::averaged ? snapshot[i] : carried[i];
    own[i] = same_bits(own[i], start) ? mean : own[i] + (mean - start);
    carried[i] = mean;
  });
}

}  // namespace moshpit
