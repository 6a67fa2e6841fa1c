#include "replica/merge.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/shared_draft.hpp"
#include "base/tensor_starts.hpp"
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

double total_weight_of(const ChunkReport& chunk) {
  return chunk.mean_weight * static_cast<double>(chunk.contributors.count());
}

Group part_of(const Group& whole, std::span<const std::size_t> members) {
  Group part{whole.id, whole.time, {}, {}, whole.spread, {}};
  for (const std::size_t member : members) {
    if (member == whole.self) part.self = part.size();
    part.members.push_back(whole.members[member]);
    part.digits.push_back(whole.digits[member]);
    if (member < whole.bandwidths.size()) part.bandwidths.push_back(whole.bandwidths[member]);
  }
  return part;
}

}  // namespace

ReplicaMerge::ReplicaMerge(Loop& loop, Averager& averager, const RunPlan& plan,
                           std::uint32_t fragment, Admission& admission)
    : loop_(loop),
      averager_(averager),
      plan_(plan),
      fragment_(fragment),
      admission_(admission),
      group_(admission.group_for_state().value()) {}

Task<std::uint64_t> ReplicaMerge::run(std::span<const StepAnchor> anchors) {
  const auto terms = merge_terms(admission_.members(), anchors, plan_.fragments);
  if (!terms || !admission_.repairs_replicas()) {
    const std::uint64_t received = co_await average_whole();
    co_return received;
  }
  tensor_starts_ = tensor_starts_of_changes(plan_).at(fragment_);
  auto vector = co_await difference(*terms, anchors.front().values);
  const auto report = co_await averager_.average_state_in(group_, vector, Averager::Extra::merge);
  if (!std::ranges::all_of(report.chunks, &ChunkReport::averaged)) co_return 0;
  const double work = terms->base.work + total_weight_of(report.chunks.front());
  auto merged = co_await sum(terms->base.values, vector.packed);
  if (terms->has_base) admission_.anchors_merged(merged, work);
  if (std::ranges::count(terms->handed_on, report.self) == 0) co_return 0;
  const std::uint64_t received = co_await hand_on(*terms, std::move(merged), work);
  co_return received;
}

Task<std::uint64_t> ReplicaMerge::average_whole() {
  WeightedVector state = admission_.state_to_give(length_of(plan_, Averaged::state, fragment_));
  const auto report = co_await averager_.average_state_in(group_, state);
  admission_.state_averaged(report, std::move(state.values));
  co_return admission_.repairs_replicas() ? report.bytes_received : 0;
}

// A chunk that is not finite has no weight.
Task<WeightedVector> ReplicaMerge::difference(const MergeTerms& terms, const Values& anchor) {
  const auto shapes = chunk_shapes(anchor.size(), tensor_starts_);
  auto vector = WeightedVector::of_packed(
      {anchor.size(), std::vector<PackedChunk>(shapes.size())},
      admission_.has_sound_anchor() ? std::min(terms.weight, plan_.weight_limit) : 0);
  vector.tensor_starts = tensor_starts_;
  vector.rotation_seed = static_cast<std::uint32_t>(loop_.random().next());
  const std::function<void(std::size_t)> subtract = [&](std::size_t chunk) {
    const ChunkShape& shape = shapes[chunk];
    std::vector<float> values(shape.elements);
    for (std::size_t i = 0, first = shape.tensors.first; i < values.size(); ++i)
      values[i] = anchor[first + i] - terms.base.values[first + i];
    const auto seed = static_cast<std::uint32_t>(loop_.random().next());
    const auto packed = pack(shape.tensors, values, terms.codec, seed);
    if (!packed) vector.weights[chunk] = 0;
    vector.packed.chunks[chunk] =
        packed ? *packed : packed_zeros({&shape, 1}, terms.codec).chunks.front();
  };
  co_await for_each_chunk(loop_, shapes.size(), subtract);
  co_return vector;
}

Task<Values> ReplicaMerge::sum(const Values& base, const Packed& mean) {
  const auto shapes = chunk_shapes(base.size(), tensor_starts_);
  SharedDraft merged(base.size());
  const std::function<void(std::size_t)> add = [&](std::size_t chunk) {
    const auto& [tensors, elements] = shapes[chunk];
    unpack(tensors, {mean.chunks[chunk].codec, mean.chunks[chunk].bytes.view(), 1},
           std::span<const float>(base).subspan(tensors.first, elements),
           merged.part(tensors.first, elements));
  };
  co_await for_each_chunk(loop_, shapes.size(), add);
  co_return merged.values();
}

// An fp32 round in which only the giver has a weight. That weight tells the merged anchor's work.
Task<std::uint64_t> ReplicaMerge::hand_on(const MergeTerms& terms, Values merged, double work) {
  const double best = admission_.verdict().best_work;
  const double weight = std::clamp(1 + work - best, 1.0, plan_.weight_limit);
  WeightedVector state(std::move(merged), terms.has_base ? weight : 0);
  const Group group = part_of(group_, terms.handed_on);
  const auto report = co_await averager_.average_state_in(group, state);
  if (terms.has_base) co_return 0;
  if (std::ranges::all_of(report.chunks, &ChunkReport::averaged)) {
    admission_.anchors_merged(std::move(state.values),
                              best + total_weight_of(report.chunks.front()) - 1);
  }
  co_return report.bytes_received;
}

}  // namespace moshpit
