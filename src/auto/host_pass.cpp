#include "auto/host_pass.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "auto/change_sketcher.hpp"
#include "auto/fragment_shapes.hpp"
#include "auto/pass_kernels.hpp"
#include "base/parallel.hpp"
#include "base/random.hpp"
#include "codec/chunk_packer.hpp"
#include "codec/look_ahead.hpp"

namespace moshpit {
namespace {

// A core can wait for about so many cache lines while it goes on computing.
void fetch_half_of_next(const float* stretch, std::size_t half) {
  constexpr std::size_t line = 64;
  constexpr std::size_t bytes = sizeof(StretchValues) / 2;
#pragma GCC unroll 16
  for (std::size_t i = 0; i < bytes; i += line) look_ahead(stretch, (2 + half) * bytes + i);
}

// The part of a pass that one thread makes.
class ChunkPasses {
 public:
  ChunkPasses(const Pass& pass, const WeightMemory& weights, KeptZeros& zeros)
      : pass_(pass), weights_(weights), zeros_(zeros) {}

  PackedChunk pass_over(std::size_t chunk) {
    const ChunkShape& shape = pass_.chunks[chunk];
    const std::vector<Stretch> stretches = stretches_of(shape);
    begin_chunk(chunk, stretches);
    float* const in_place = weights_.floats_at(pass_.range.begin + offset_, shape.elements);
    std::uint16_t* const halves = weights_.bf16_at(pass_.range.begin + offset_, shape.elements);
    for (std::span<const Stretch> rest = stretches; !rest.empty();) {
      const std::span<const Stretch> bundle = take_bundle(rest);
      const std::size_t size = bundle.back().first + bundle.back().size - bundle[0].first;
      if (in_place != nullptr) {
        pass_over(bundle, {in_place + bundle[0].first, size});
      } else if (halves != nullptr && !pass_.overwrites) {
        pass_over_bf16(bundle, {halves + bundle[0].first, size});
      } else {
        pass_over_converted(bundle, size);
      }
    }
    return packer_ ? packer_->finish() : PackedChunk();
  }

  PassResult result() const { return {rest_.sketch(), squares_, change_.sketch()}; }

 private:
  void begin_chunk(std::size_t chunk, std::span<const Stretch> stretches) {
    chunk_ = chunk;
    offset_ = pass_.chunks[chunk].tensors.first;
    means_.clear();
    pulls_.clear();
    under_way_.clear();
    for (const Packed& mean : pass_.means) add_term(means_, stretches, mean.at(chunk), 1);
    for (const auto& [work, pull] : pass_.taken) add_term(pulls_, stretches, work.at(chunk), -pull);
    if (pass_.order.kind != PassOrder::Kind::pack) return;
    add_term(under_way_, stretches, pass_.under_way.at(chunk), -1);
    packer_.emplace(stretches, pass_.order.codec,
                    pass_.order.seed + static_cast<std::uint32_t>(chunk),
                    pass_.magnified_in(pass_.chunks[chunk]));
  }

  void pass_over_bf16(std::span<const Stretch> bundle, std::span<std::uint16_t> halves) {
    const std::span<float> own(converted_.data(), halves.size());
    widen_bf16(halves.data(), own);
    pass_over(bundle, own);
    if (!pass_.changes_weights()) return;
    Random random(pass_.rounding_seed + pass_.range.begin + offset_ + bundle[0].first);
    round_to_bf16(own, random.next(), halves.data());
  }

  void pass_over_converted(std::span<const Stretch> bundle, std::size_t size) {
    const std::size_t first = pass_.range.begin + offset_ + bundle[0].first;
    const std::span<float> own = weights_.read(first, {converted_.data(), size});
    pass_over(bundle, own);
    // An anchor is rounded to the nearest, so that all peers and exports end with the same weights.
    const auto seed = pass_.overwrites ? std::nullopt : std::optional(pass_.rounding_seed + first);
    if (pass_.changes_weights()) weights_.write(first, own, seed);
  }

  void pass_over(std::span<const Stretch> bundle, std::span<float> own) {
    const std::size_t first = bundle[0].first;
    if (pass_.order.notes_zeros) zeros_.note(chunk_, first, own, &pass_.anchor[offset_ + first]);
    std::span<float> drift;
    if (pass_.moves_drift()) {
      drift = std::span(pass_.drift_on_host->values).subspan(offset_ + first, own.size());
      add_drift(pass_.drift_on_host->advance, drift, own);
    }
    if (pass_.overwrites) {
      std::copy_n(&pass_.anchor[offset_ + first], own.size(), own.begin());
    } else if (pass_.applies_means()) {
      apply(bundle, own, drift);
    }
    if (pass_.order.kind != PassOrder::Kind::apply) {
      for (const Stretch& one : bundle)
        measure_and_pack(one, own.subspan(one.first - first, one.size));
    }
    if (!drift.empty()) add_drift(-pass_.drift.advance, drift, own);
  }

  void learn(std::span<float> drift) {
    const auto pull = static_cast<float>(pass_.beyond_per_share);
    for (std::size_t i = 0; i < drift.size(); ++i)
      room_[i] = -unpacked_.pulled[i] - pull * unpacked_.means[i];
    renew_drift(pass_.drift.renewal, {room_.data(), drift.size()}, drift);
  }

  void apply(std::span<const Stretch> bundle, std::span<float> own, std::span<float> drift) {
    const std::size_t first = bundle[0].first;
    fetch_half_of_next(&pass_.anchor[offset_ + first], 0);
    for (const Stretch& one : bundle)
      unpack_sum(means_, one, {}, {&unpacked_.means[one.first - first], one.size});
    fetch_half_of_next(&pass_.anchor[offset_ + first], 1);
    for (const Stretch& one : bundle)
      unpack_sum(pulls_, one, {}, {&unpacked_.pulled[one.first - first], one.size});
    if (!drift.empty() && pass_.drift.renewal > 0) learn(drift);
    apply_means(pass_, offset_ + first, own, unpacked_);
    for (const Stretch& one : bundle) {
      rest_.add(offset_ + one.first, {&unpacked_.pulled[one.first - first], one.size});
    }
  }

  void measure_and_pack(const Stretch& stretch, std::span<const float> own) {
    const std::span<float> change = std::span<float>(room_).first(stretch.size);
    squares_ += read_change(own, &pass_.anchor[offset_ + stretch.first], room_);
    change_.add(offset_ + stretch.first, change);
    for (ChunkUnpacker& sent : under_way_) sent.next(stretch, change, change);
    // Converted weights are in the cache, so the packer fetches more of the anchor instead.
    const std::size_t next = offset_ + stretch.first + stretch.size;
    const bool is_converted = own.data() == converted_.data();
    const bool has_next = next + stretch.size <= pass_.anchor.size();
    const float* const source = is_converted && has_next ? &pass_.anchor[next] : own.data();
    if (!packer_ || packer_->add(stretch, change, source)) return;
    squares_ = HUGE_VAL;
    packer_.reset();
  }

  StretchValues converted_{};
  StretchValues room_{};
  UnpackedMeans unpacked_{};
  ChangeSketcher rest_;
  ChangeSketcher change_;
  // Of the current chunk.
  std::optional<ChunkPacker> packer_;
  std::vector<ChunkUnpacker> means_;
  std::vector<ChunkUnpacker> pulls_;
  std::vector<ChunkUnpacker> under_way_;
  std::size_t chunk_ = 0;
  std::size_t offset_ = 0;  // in the fragment

  const Pass& pass_;
  const WeightMemory& weights_;
  KeptZeros& zeros_;
  double squares_ = 0;
};

}  // namespace

PassResult pass_on_host(const Pass& pass, const WeightMemory& weights) {
  PassResult total{.packed = {pass.range.size(), std::vector<PackedChunk>(pass.chunks.size())}};
  if (pass.order.notes_zeros) total.zeros = KeptZeros(pass.chunks.size());
  if (pass.moves_drift()) pass.drift_on_host->values.resize(pass.range.size());
  const std::vector<Range> batches = batches_of(pass.chunks);
  std::vector<PassResult> results(batches.size());
  in_parallel(batches.size(), [&](std::size_t i) {
    ChunkPasses passes(pass, weights, total.zeros);
    for (std::size_t chunk = batches[i].begin; chunk < batches[i].end; ++chunk) {
      total.packed.chunks[chunk] = passes.pass_over(chunk);
    }
    results[i] = passes.result();
  });
  for (const PassResult& one : results) {
    std::ranges::transform(total.rest, one.rest, total.rest.begin(), std::plus());
    std::ranges::transform(total.change, one.change, total.change.begin(), std::plus());
    total.squares += one.squares;
  }
  if (pass.moves_drift()) {
    pass.drift_on_host->advance = pass.drift.advance;
    if (!pass.drift.is_kept) *pass.drift_on_host = {};
  }
  if (pass.order.copies_weights) total.weights = weights.copy(pass.range);
  return total;
}

}  // namespace moshpit
