// PackedRound: the values of a round whose vector is packed, at one member. It takes the place of
// Contribution and Results. Nothing is unpacked but the chunks of which this member is the author
// or a deputy. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "base/chunk_layout.hpp"
#include "codec/packing.hpp"
#include "reduce/collection.hpp"
#include "reduce/weighted_vector.hpp"
#include "wire/chunk.hpp"
#include "wire/frame.hpp"

namespace moshpit {

class PackedRound {
 public:
  // The vector outlives it, and does not change until the round is settled.
  PackedRound(const WeightedVector& vector, double weight_limit);

  // Each member packs in a codec of its own choice. Requires: the header names a chunk.
  bool is_sound(const ChunkView& chunk) const;
  // `header`: all but the codec, the weight and the number of elements.
  Frame contribution(ChunkHeader header) const;

  // Makes the result of which this member is the author, in the header's codec. Sets the header's
  // weight and its number of elements.
  void reduce(const Collection& collection, ChunkHeader& header);
  // The same for the mean of the site whose deputy this member is.
  Frame site_mean(const Collection& collection, ChunkHeader header);
  // Requires: is_sound().
  void keep(const ChunkView& result);
  // These require that the chunk has a result with this header.
  Frame result(const ChunkHeader& header) const;
  void assign(const ChunkHeader& header, WeightedVector& vector);

 private:
  ChunkShape shape_of(std::size_t chunk) const;
  PackedChunk mean_of(const Collection& collection, ChunkHeader& header, Reduction how);

  const WeightedVector* vector_;
  double weight_limit_;
  ChunkLayout layout_;
  std::vector<std::size_t> tensor_starts_;  // a copy: a finished round outlives its vector
  std::vector<PackedChunk> results_;
};

}  // namespace moshpit
