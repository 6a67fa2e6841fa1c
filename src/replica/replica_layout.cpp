#include "replica/replica_layout.hpp"

#include <algorithm>
#include <utility>

#include "base/chunk_layout.hpp"
#include "base/state_fingerprint.hpp"
#include "base/tensor_starts.hpp"
#include "codec/finite.hpp"

namespace moshpit {
namespace {

constexpr std::size_t most_chunks_of_a_piece = 4;
constexpr std::size_t least_pieces = 16;  // of a fragment that has as many chunks
// Nearly all models have fewer buffers and attachments, which then come from one peer and step.
constexpr std::uint64_t largest_rest = std::uint64_t{1} << 19;

}  // namespace

ReplicaLayout::ReplicaLayout(const RunPlan& plan)
    : plan_(plan), tensor_starts_(tensor_starts_of_changes(plan)) {
  tensor_starts_.resize(plan.fragments);
  for (std::uint64_t at = plan.changes; at < elements(); at += largest_rest) {
    pieces_.push_back({{at, std::min(elements(), at + largest_rest)}});
  }
  for (std::uint32_t fragment = 0; fragment < plan.fragments; ++fragment) {
    const Range whole = share_of(plan, plan.changes, fragment);
    const ChunkLayout chunks(whole.size());
    const auto each =
        std::clamp<std::size_t>(chunks.count() / least_pieces, 1, most_chunks_of_a_piece);
    const std::size_t first_piece = pieces_.size();
    for (std::size_t first = 0; first < chunks.count(); first += each) {
      const std::size_t end = std::min(chunks.count(), first + each);
      const Range range{whole.begin + chunks.begin(first), whole.begin + chunks.end(end - 1)};
      pieces_.push_back({range, fragment, chunks.begin(first), {first, end}});
    }
    of_fragment_.push_back({first_piece, pieces_.size()});
  }
}

ChunkShape ReplicaLayout::shape_of(const Piece& piece, std::size_t chunk) const {
  const std::uint32_t fragment = piece.fragment.value();
  const ChunkLayout chunks(length_of(plan_, Averaged::change, fragment));
  return {{tensor_starts_[fragment], chunks.begin(chunk)}, chunks.size(chunk)};
}

std::vector<EncodedChunk> ReplicaLayout::encoded(const Piece& piece, Codec codec,
                                                 std::uint32_t seed,
                                                 std::span<const float> change) const {
  std::vector<EncodedChunk> all;
  for (std::size_t chunk = piece.chunks.begin; chunk < piece.chunks.end; ++chunk) {
    const auto [tensors, elements] = shape_of(piece, chunk);
    const auto packed =
        pack(tensors, change.subspan(tensors.first - piece.offset, elements), codec, seed);
    if (!packed) return {};
    all.push_back({static_cast<std::uint32_t>(chunk), codec, to_bytes(packed->bytes.view())});
  }
  return all;
}

std::vector<EncodedChunk> ReplicaLayout::encoded(const Piece& piece, const Packed& change) {
  std::vector<EncodedChunk> all;
  for (auto i = piece.chunks.begin; i < std::min(piece.chunks.end, change.chunks.size()); ++i) {
    const auto& [codec, bytes] = change.chunks[i];
    if (!bytes.empty())
      all.push_back({static_cast<std::uint32_t>(i), codec, to_bytes(bytes.view())});
  }
  return all;
}

bool ReplicaLayout::collect(const Piece& piece, std::vector<EncodedChunk> chunks,
                            Packed& change) const {
  if (chunks.size() != piece.chunks.size()) return false;
  change.elements = length_of(plan_, Averaged::change, piece.fragment.value());
  change.chunks.resize(ChunkLayout(change.elements).count());
  std::size_t next = piece.chunks.begin;
  for (auto& [chunk, codec, values] : chunks) {
    if (chunk != next++ || !is_packed(shape_of(piece, chunk), codec, values)) return false;
    change.chunks[chunk] = {codec, SharedBytes(std::move(values))};
  }
  return true;
}

bool ReplicaLayout::apply(const PieceUpdate& update, const Piece& piece,
                          std::span<float> values) const {
  if (!update.values.empty() && update.values.size() != values.size_bytes()) return false;
  std::ranges::copy(update.values, std::as_writable_bytes(values).begin());
  const auto is_added = [&](const EncodedChunk& one) { return add(one, piece, values); };
  if (!std::ranges::all_of(update.changes, is_added)) return false;
  const std::uint64_t end = std::clamp(plan_.elements, piece.range.begin, piece.range.end);
  return all_finite(values.first(end - piece.range.begin));  // attachments are any bits
}

bool ReplicaLayout::add(const EncodedChunk& change, const Piece& piece,
                        std::span<float> values) const {
  if (change.chunk < piece.chunks.begin || change.chunk >= piece.chunks.end) return false;
  const ChunkShape shape = shape_of(piece, change.chunk);
  if (!is_packed(shape, change.codec, change.values)) return false;
  add_packed(shape.tensors, {change.codec, change.values, 1},
             values.subspan(shape.tensors.first - piece.offset, shape.elements));
  return true;
}

bool is_replica(const RunPlan& plan, const RunState& state) {
  if (state.more.size() < plan.fragments || state.work_by_fragment.size() != plan.fragments) {
    return false;
  }
  for (std::uint32_t i = 0; i < plan.fragments; ++i) {
    if (state.more[i].size() != length_of(plan, Averaged::change, i)) return false;
  }
  return state.values.empty();
}

void copy_from(const RunState& replica, Range range, std::span<float> out) {
  std::uint64_t offset = 0;
  for (const Values& part : replica.more) {
    const Range both{std::max(range.begin, offset), std::min(range.end, offset + part.size())};
    if (both.begin < both.end) {
      std::copy_n(&part[both.begin - offset], both.size(), &out[both.begin - range.begin]);
    }
    offset += part.size();
  }
}

Fingerprints fingerprints_of(const RunState& replica) {
  Fingerprints all;
  for (const Values& anchor : std::span(replica.more).first(replica.work_by_fragment.size())) {
    const Digest digest = fingerprint_of_state(0, anchor.size(), {&anchor, 1});
    all.push_back(read_little_endian<std::uint64_t>(digest));
  }
  return all;
}

}  // namespace moshpit
