// The part of the reducer between the group and this member's own vector: what it contributes, and
// what it takes back.
#include <fmt/format.h>

#include "base/assert.hpp"
#include "reduce/reducer.hpp"

namespace moshpit {

// To the chunk's author, which may be this member.
void Reducer::contribute(std::size_t chunk) {
  const std::size_t author = ballots_.author(chunk);
  if (author == plan_.self) return contribute_own(chunk);
  outboxes_[author].contributions.push_back(chunk);
  ++offered_;
}

// Nothing is rounded off on the way to itself, and nothing is held: its values are looked at when
// the mean is made.
void Reducer::contribute_own(std::size_t chunk) {
  if (!is_allowed(contribution_.weight(chunk))) return lose_own(chunk);
  chunks_[chunk].collection.add(plan_.self, {});
}

// What holds for others holds for this member's own values: a model that has diverged here must not
// spoil the mean.
void Reducer::lose_own(std::size_t chunk) {
  chunks_[chunk].collection.remove(plan_.self);
  lose(plan_.self, LossReason::refused,
       fmt::format("this peer's own chunk {} has NaN or infinite values, or a weight out of range",
                   chunk));
}

// In member order.
std::vector<WeightedChunk> Reducer::contributions(std::size_t chunk) {
  std::vector<WeightedChunk> all;
  for (const auto& [member, frame] : chunks_[chunk].collection.entries()) {
    if (member == plan_.self) {
      const auto own = std::as_bytes(contribution_.values(chunk));
      all.push_back({Codec::fp32, own, contribution_.weight(chunk)});
    } else {
      const auto sent = decode_chunk(frame);
      all.push_back({sent->header.codec, sent->values, sent->header.weight});
    }
  }
  return all;
}

void Reducer::assign(std::size_t chunk, WeightedVector& vector) {
  MOSHPIT_ASSERT(settled() && vector.values.size() == layout_.elements());
  if (failed_) return;
  if (chunk == 0) {
    // Nobody needs what was owed before any more: its memory serves for the values.
    Values spare = contribution_.hand_over(vector);
    if (!results_.in_place()) results_.make_room(std::move(spare));
  }
  if (averaged(chunk)) vector.weights[chunk] = results_.header(chunk).weight;
  if (averaged(chunk) && !vector.results.empty()) vector.results[chunk] = results_.encoded(chunk);
  vector.values = results_.put_into(std::move(vector.values), chunk);
}

}  // namespace moshpit
