// Contribution: what one member brings to a round, its values with what a codec has rounded off
// before, and what it owes afterwards (docs/reference/codecs.md). Pure.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/shared_draft.hpp"
#include "reduce/partition.hpp"
#include "reduce/weighted_vector.hpp"
#include "wire/chunk.hpp"
#include "wire/frame.hpp"

namespace moshpit {

class Contribution {
 public:
  // The vector outlives it and does not change until the round is settled.
  Contribution(const WeightedVector& vector, Codec codec);

  // For what is owed afterwards, before anything is encoded. fp32 rounds nothing off.
  void make_room(Values spare);

  double weight(std::size_t chunk) const { return vector_->weights[chunk]; }
  // With what is owed, and good until the next ones are asked for.
  std::span<const float> values(std::size_t chunk);
  // On its way to the chunk's author. `header`: all but the weight and the number of elements.
  Frame frame(ChunkHeader header);

  // Where encoding a chunk writes what it loses, of the contribution or, by its author, of the
  // mean.
  std::span<float> lost(std::size_t chunk) const;
  // The chunk has this result: what was lost becomes what is owed. `author`: this member made the
  // mean; `contributed`: its values are in it.
  void settle(const ChunkHeader& result, bool author, bool contributed);

  // Gives the vector what it owes from now on, and returns what it owed before.
  Values hand_over(WeightedVector& vector);

 private:
  std::span<const float> brought(std::size_t chunk);
  std::span<const float> part(std::span<const float> all, std::size_t chunk) const;

  const WeightedVector* vector_;
  Codec codec_;
  ChunkLayout layout_;
  SharedDraft residuals_;       // that the round ends with
  std::vector<float> sum_;      // see values(); one memory for all chunks
  std::vector<float> brought_;  // the same of brought()
};

}  // namespace moshpit
