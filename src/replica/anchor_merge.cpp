#include "replica/anchor_merge.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/shared_draft.hpp"
#include "codec/packing.hpp"

namespace moshpit {
namespace {

// A large fragment takes a second, and the links must not fall silent meanwhile.
Task<> for_each_chunk(Loop& loop, std::size_t chunks, std::function<void(std::size_t)> work) {
  constexpr Duration longest_hold = std::chrono::milliseconds(5);
  constexpr Duration shortest_pause{1};
  Time began = loop.this_instant();
  for (std::size_t chunk = 0; chunk < chunks; ++chunk) {
    work(chunk);
    if (loop.this_instant() - began < longest_hold) continue;
    co_await loop.sleep_for(shortest_pause);
    began = loop.this_instant();
  }
}

// A difference that is not finite has no weight.
void pack_difference(const AnchorMerge& merge, const ChunkShape& shape, std::size_t chunk,
                     std::uint32_t seed, WeightedVector& vector) {
  std::vector<float> difference(shape.elements);
  for (std::size_t i = 0, first = shape.tensors.first; i < difference.size(); ++i) {
    difference[i] = merge.anchor[first + i] - merge.terms.base.values[first + i];
  }
  const auto packed = pack(shape.tensors, difference, merge.terms.codec, seed);
  if (!packed) vector.weights[chunk] = 0;
  vector.packed.chunks[chunk] =
      packed ? *packed : packed_zeros({&shape, 1}, merge.terms.codec).chunks.front();
}

void add_to_base(const Values& base, const ChunkShape& shape, const PackedChunk& mean,
                 const SharedDraft& out) {
  const std::size_t first = shape.tensors.first;
  unpack(shape.tensors, {mean.codec, mean.bytes.view(), 1},
         std::span<const float>(base).subspan(first, shape.elements),
         out.part(first, shape.elements));
}

}  // namespace

Task<MergedAnchor> merge_anchors(Averager& averager, Loop& loop, AnchorMerge merge) {
  const auto shapes = chunk_shapes(merge.anchor.size(), merge.tensor_starts);
  auto vector = WeightedVector::of_packed(
      {merge.anchor.size(), std::vector<PackedChunk>(shapes.size())}, merge.terms.weight);
  vector.tensor_starts = merge.tensor_starts;
  vector.rotation_seed = static_cast<std::uint32_t>(loop.random().next());
  const std::function<void(std::size_t)> subtract = [&](std::size_t i) {
    pack_difference(merge, shapes[i], i, static_cast<std::uint32_t>(loop.random().next()), vector);
  };
  co_await for_each_chunk(loop, shapes.size(), subtract);
  auto report = co_await averager.average_state_in(merge.group, vector, Averager::Extra::merge);
  if (!merge.terms.has_base || !std::ranges::all_of(report.chunks, &ChunkReport::averaged))
    co_return MergedAnchor{std::move(report)};
  SharedDraft merged(merge.anchor.size());
  const std::function<void(std::size_t)> add = [&](std::size_t i) {
    add_to_base(merge.terms.base.values, shapes[i], vector.packed.chunks[i], merged);
  };
  co_await for_each_chunk(loop, shapes.size(), add);
  co_return MergedAnchor{std::move(report), merged.values()};
}

}  // namespace moshpit
