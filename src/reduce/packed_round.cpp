#include "reduce/packed_round.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "reduce/mean.hpp"

namespace moshpit {

PackedRound::PackedRound(const WeightedVector& vector, double weight_limit)
    : vector_(&vector),
      weight_limit_(weight_limit),
      layout_(vector.size()),
      tensor_starts_(vector.tensor_starts),
      results_(layout_.count()),
      residuals_(layout_.count()) {}

ChunkShape PackedRound::shape_of(std::size_t chunk) const {
  return {{tensor_starts_, layout_.begin(chunk)}, layout_.size(chunk)};
}

bool PackedRound::is_sound(const ChunkView& chunk) const {
  const ChunkHeader& header = chunk.header;
  if (header.kind != ChunkKind::contribution && header.weight == 0) return chunk.values.empty();
  return header.elements == layout_.size(header.chunk) &&
         is_packed(shape_of(header.chunk), header.codec, chunk.values);
}

Frame PackedRound::contribution(ChunkHeader header) const {
  const PackedChunk& own = vector_->packed.chunks[header.chunk];
  header.codec = own.codec;
  header.weight = vector_->weights[header.chunk];
  header.elements = static_cast<std::uint32_t>(layout_.size(header.chunk));
  return {chunk_frame(header), own.bytes};
}

void PackedRound::reduce(const Collection& collection, ChunkHeader& header) {
  const Reduction how{header.codec, vector_->rotation_seed + header.chunk, nullptr, vector_->carry};
  results_[header.chunk] = mean_of(collection, header, how);
}

// A deputy sends its rounding error later, as an owner does, but the momentum is the owner's alone.
// With a rotation of its own, its error is independent of the owner's.
Frame PackedRound::site_mean(const Collection& collection, ChunkHeader header) {
  const std::uint32_t seed = vector_->rotation_seed + header.chunk + ((header.sender + 1U) << 20U);
  Reduction how{header.codec, seed, nullptr, vector_->carry};
  how.carry.of_sum = 0;
  const PackedChunk mean = mean_of(collection, header, how);
  return {chunk_frame(header), mean.bytes};
}

// A member that keeps to its group's verdict never comes near the bound.
double PackedRound::bounded_weight(std::size_t member, std::size_t chunk,
                                   const WeightedChunk& sent) {
  if (member >= vector_->bounds.size()) return sent.weight;
  const InfluenceBound& bound = vector_->bounds[member];
  const double weight = std::min(sent.weight, bound.weight);
  if (weight == 0 || bound.weighted_norm == 0) return weight;
  Spent& spent = spent_[member];
  spent.total -= spent.by_chunk[chunk];  // a take-over can make a mean again
  const double left = std::max(0.0, bound.weighted_norm * bound.weighted_norm - spent.total);
  const double squares =
      weight * weight * packed_squares(shape_of(chunk), sent.codec, sent.encoded);
  spent.total += spent.by_chunk[chunk] = std::min(squares, left);
  return squares <= left ? weight : weight * std::sqrt(left / squares);
}

PackedChunk PackedRound::mean_of(const Collection& collection, ChunkHeader& header, Reduction how) {
  const std::size_t chunk = header.chunk;
  std::vector<WeightedChunk> all;
  double total = 0;
  for (const auto& [member, frame] : collection.entries()) {
    const PackedChunk& own = vector_->packed.chunks[chunk];
    const auto sent = decode_chunk(frame);  // this member's frame is empty
    all.push_back(sent ? term_of(*sent)
                       : WeightedChunk{own.codec, own.bytes.view(), vector_->weights[chunk]});
    if (sent && sent->header.kind == ChunkKind::contribution) {
      all.back().weight = bounded_weight(member, chunk, all.back());
    }
    total += all.back().weight;
  }
  header.weight = mean_weight(all, header.contributors.count(), weight_limit_);
  if (header.weight == 0) return {};
  header.elements = static_cast<std::uint32_t>(layout_.size(chunk));
  for (WeightedChunk& one : all) one.weight /= total;
  if (!vector_->owner_residuals.empty()) {
    how.residual = &(residuals_[chunk] = std::exchange(vector_->owner_residuals[chunk], {}));
  }
  return moshpit::reduce(shape_of(chunk), all, how);
}

void PackedRound::keep(const ChunkView& result) {
  results_[result.header.chunk] = {result.header.codec, SharedBytes(to_bytes(result.values))};
}

Frame PackedRound::result(const ChunkHeader& header) const {
  return {chunk_frame(header), results_[header.chunk].bytes};
}

// A member that is a chunk's author no more drops its residual, as one that dies does. Much later
// that would be noise: training has corrected the error by then.
void PackedRound::assign(const ChunkHeader& header, WeightedVector& vector) {
  if (header.weight == 0) return;
  const std::size_t chunk = header.chunk;
  vector.weights[chunk] = header.weight;
  vector.packed.chunks[chunk] = results_[chunk];
  if (!vector.owner_residuals.empty()) vector.owner_residuals[chunk] = std::move(residuals_[chunk]);
}

}  // namespace moshpit
