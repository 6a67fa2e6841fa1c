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
      results_(layout_.count()) {}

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
  const Reduction how{header.codec, vector_->rotation_seed + header.chunk};
  results_[header.chunk] = mean_of(collection, header, how);
}

// With a rotation of its own, a deputy's error is independent of the owner's.
Frame PackedRound::site_mean(const Collection& collection, ChunkHeader header) {
  const std::uint32_t seed = vector_->rotation_seed + header.chunk + ((header.sender + 1U) << 20U);
  const Reduction how{header.codec, seed};
  const PackedChunk mean = mean_of(collection, header, how);
  return {chunk_frame(header), mean.bytes};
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
    total += all.back().weight;
  }
  header.weight = mean_weight(all, header.contributors.count(), weight_limit_);
  if (header.weight == 0) return {};
  header.elements = static_cast<std::uint32_t>(layout_.size(chunk));
  for (WeightedChunk& one : all) one.weight /= total;
  return moshpit::reduce(shape_of(chunk), all, how);
}

void PackedRound::keep(const ChunkView& result) {
  results_[result.header.chunk] = {result.header.codec, SharedBytes(to_bytes(result.values))};
}

Frame PackedRound::result(const ChunkHeader& header) const {
  return {chunk_frame(header), results_[header.chunk].bytes};
}

void PackedRound::assign(const ChunkHeader& header, WeightedVector& vector) {
  if (header.weight == 0) return;
  const std::size_t chunk = header.chunk;
  vector.weights[chunk] = header.weight;
  vector.packed.chunks[chunk] = results_[chunk];
}

}  // namespace moshpit
