// The part of the reducer between the group and this member's own vector: what it contributes, and
// what it takes back.
#include <fmt/format.h>

#include "base/assert.hpp"
#include "reduce/chunk_values.hpp"
#include "reduce/mean.hpp"
#include "reduce/reducer.hpp"

namespace moshpit {

// To the chunk's author or its deputy, which may be this member.
void Reducer::contribute(std::size_t chunk) {
  const std::size_t author = routes_ ? routes_->parent(chunk) : ballots_.author(chunk);
  if (author == plan_.self || (routes_ && routes_->is_deputy(chunk))) return contribute_own(chunk);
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
    } else if (const auto sent = decode_chunk(frame); !sent->values.empty()) {
      all.push_back(term_of(*sent));
    }
  }
  return all;
}

std::optional<std::string> Reducer::objection_to_values(const ChunkView& chunk) const {
  const ChunkHeader& header = chunk.header;
  if (packed_) {
    if (packed_->is_sound(chunk)) return std::nullopt;
    return fmt::format("sent malformed, NaN or infinite packed values in chunk {}", header.chunk);
  }
  if (header.codec != plan_.codec) {
    return fmt::format("sent chunk {} as {}; this run sends {}", header.chunk,
                       name_of(header.codec), name_of(plan_.codec));
  }
  const bool weightless = header.kind != ChunkKind::contribution && header.weight == 0;
  const std::size_t expected = weightless ? 0 : layout_.size(header.chunk);
  if (header.elements != expected || !is_whole(chunk, results_.tensors(header.chunk))) {
    return fmt::format("sent {} elements in {} bytes of chunk {}, which has {}", header.elements,
                       chunk.values.size(), header.chunk, expected);
  }
  return std::nullopt;
}

// Packed ones were checked with their size.
bool Reducer::has_finite_values(const ChunkView& chunk) const {
  const ChunkHeader& header = chunk.header;
  return packed_ ||
         all_finite(results_.tensors(header.chunk), header.codec, chunk.values, header.elements);
}

bool Reducer::keep_result(const ChunkView& result, Bytes frame) {
  if (!packed_) return results_.keep(result, std::move(frame));
  packed_->keep(result);
  results_.keep_header(result.header);
  return true;
}

// `header`: all but what the contributions decide.
void Reducer::make_result(ChunkHeader header) {
  const std::size_t chunk = header.chunk;
  header.contributors = chunks_[chunk].collection.contributors();
  if (packed_) {
    packed_->reduce(chunks_[chunk].collection, header);
    return results_.keep_header(header);
  }
  const auto all = contributions(chunk);
  header.weight = mean_weight(all, header.contributors.count(), plan_.weight_limit);
  const bool finite = header.weight == 0 ||
                      weighted_mean(all, results_.room_for_mean(chunk), results_.tensors(chunk));
  // Others' values were looked at when they came.
  if (!finite && chunks_[chunk].collection.has(plan_.self)) {
    lose_own(chunk);
    return make_result(header);
  }
  results_.keep_mean(header, contribution_.lost(chunk));
}

void Reducer::assign(std::size_t chunk, WeightedVector& vector) {
  MOSHPIT_ASSERT(settled() && vector.size() == layout_.elements());
  if (failed_) return;
  if (packed_) return packed_->assign(results_.header(chunk), vector);
  if (chunk == 0) {
    // Nobody needs what was owed before any more: its memory serves for the values.
    Values spare = contribution_.hand_over(vector);
    if (!results_.in_place()) results_.make_room(std::move(spare));
  }
  if (averaged(chunk)) vector.weights[chunk] = results_.header(chunk).weight;
  vector.values = results_.put_into(std::move(vector.values), chunk);
}

}  // namespace moshpit
