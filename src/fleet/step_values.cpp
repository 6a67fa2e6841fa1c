#include "fleet/step_values.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/fragments.hpp"
#include "base/random.hpp"
#include "base/shared_draft.hpp"
#include "codec/codec.hpp"

namespace moshpit {
namespace {

// The norm of packed values is an estimate, and a follower's work may be mixed into them.
constexpr double margin_of_norm = 2;
// An owner that misses a turn keeps its residuals. Much later they would be noise.
constexpr std::uint64_t turns_of_a_residual = 3;

// A summary is at most a little longer than the parameters, whatever a member claims.
std::size_t moments_in(const RunPlan& plan, const Ruling& ruling) {
  const Tempo tempo = ruling.common.tempo.value_or(Tempo());
  return tempo.delays_moments ? 0 : std::min<std::size_t>(tempo.moments, 2 * plan.changes);
}

std::size_t buffers_in(const RunPlan& plan, std::uint64_t step, const Ruling& ruling) {
  return ruling.common.is_check && fragment_at(plan, step) == 0 ? plan.elements - plan.changes : 0;
}

PackedChunk dense_chunk_of(Codec codec, std::span<const float> values) {
  Bytes bytes(encoded_size(codec, values.size()));
  if (!encode(codec, values, bytes) || !all_finite(codec, bytes, values.size())) return {};
  return {codec, SharedBytes(std::move(bytes))};
}

}  // namespace

StepValues::StepValues(const RunPlan& plan, std::uint64_t step, const Ruling& ruling,
                       FragmentMemory& memory, std::optional<Carry> carry)
    : step_(step),
      memory_(&memory),
      carry_(carry),
      codec_(ruling.common.tempo ? ruling.common.tempo->codec : plan.codec),
      change_(length_of(plan, Averaged::change, fragment_at(plan, step))),
      moments_(moments_in(plan, ruling)),
      buffers_(buffers_in(plan, step, ruling)) {
  for (std::size_t i = 0; i < ruling.members.size(); ++i) {
    const MemberVerdict& verdict = ruling.verdict.members[i];
    const double weight = std::min(ruling.members[i].weight, plan.weight_limit) * verdict.factor;
    const double norm = margin_of_norm * verdict.norm_limit * weight / verdict.update_share;
    allowances_.push_back({weight, norm > 0 ? norm * norm : HUGE_VAL, verdict.gives_state});
  }
  for (auto& [chunk, residual] : memory.residuals) {
    if (!carry) give_back_pages(residual.values);
  }
  std::erase_if(memory.residuals, [&](const auto& one) {
    return !carry || one.second.step + turns_of_a_residual * plan.fragments < step;
  });
}

void StepValues::make_room_for(std::span<const std::uint32_t> owned) {
  auto gained = std::ranges::count_if(owned, [this](std::uint32_t chunk) {
    return chunk < change_.count() && !memory_->residuals.contains(chunk);
  });
  std::erase_if(memory_->residuals, [&](const auto& one) {
    return one.second.is_owners && !std::ranges::binary_search(owned, one.first) && gained-- > 0;
  });
}

ChunkShape StepValues::shape_of(std::size_t chunk) const {
  return {{memory_->tensor_starts, change_.begin(chunk)}, change_.size(chunk)};
}

StepValues::DenseChunk StepValues::dense(std::size_t chunk) const {
  chunk -= change_.count();
  if (chunk < moments_.count())
    return {Codec::bf16, &StepVectors::moments, moments_.elements(), moments_.begin(chunk),
            moments_.size(chunk)};
  chunk -= moments_.count();
  return {Codec::fp32, &StepVectors::buffers, buffers_.elements(), buffers_.begin(chunk),
          buffers_.size(chunk)};
}

PackedChunk StepValues::own(std::size_t chunk, const StepVectors& vectors) const {
  if (chunk < change_.count()) return vectors.change.at(chunk);
  const DenseChunk place = dense(chunk);
  const std::span<const float> values = vectors.*place.vector;
  if (values.size() != place.length) return {};
  return dense_chunk_of(place.codec, values.subspan(place.begin, place.size));
}

bool StepValues::is_sound(std::size_t chunk, const PackedChunk& values) const {
  const ByteView bytes = values.bytes.view();
  if (chunk >= chunks()) return false;
  if (bytes.empty()) return true;
  if (chunk < change_.count()) return is_packed(shape_of(chunk), values.codec, bytes);
  const DenseChunk place = dense(chunk);
  return values.codec == place.codec && bytes.size() == encoded_size(place.codec, place.size) &&
         all_finite(place.codec, bytes, place.size);
}

double StepValues::weight_of(std::size_t member, std::size_t chunk) const {
  if (chunk < change_.count() + moments_.count()) return allowances_[member].weight;
  return allowances_[member].gives_state ? 1 : 0;
}

double StepValues::weight_of(const MemberSet& members, std::size_t chunk) const {
  double total = 0;
  for (std::size_t i = 0; i < allowances_.size(); ++i)
    total += members[i] ? weight_of(i, chunk) : 0;
  return total;
}

// A member that keeps to its note never comes near the bound.
ChunkTerm StepValues::contribution(std::size_t member, std::size_t chunk, PackedChunk values) {
  if (values.bytes.empty()) return {};
  double weight = weight_of(member, chunk);
  double& left = allowances_[member].squares;
  if (chunk < change_.count() && std::isfinite(left)) {
    const double squares =
        weight * weight * packed_squares(shape_of(chunk), values.codec, values.bytes.view());
    if (squares > left) weight *= std::sqrt(left / squares);
    left -= std::min(left, squares);
  }
  return {std::move(values), weight, MemberSet().set(member)};
}

ChunkTerm StepValues::mean(std::uint32_t chunk, std::span<const ChunkTerm> terms,
                           std::optional<std::uint16_t> deputy) {
  ChunkTerm mean;
  std::vector<WeightedChunk> shares;
  for (const ChunkTerm& term : terms) {
    mean.contributors |= term.contributors;
    if (term.weight == 0 || term.values.bytes.empty()) continue;
    mean.weight += term.weight;
    shares.push_back({term.values.codec, term.values.bytes.view(), term.weight});
  }
  if (shares.empty()) return mean;
  for (WeightedChunk& share : shares) share.weight /= mean.weight;
  if (chunk < change_.count()) {
    mean.values = packed_mean(chunk, shares, deputy);
  } else if (std::vector<float> sum(dense(chunk).size); weighted_sum(shares, sum)) {
    mean.values = dense_chunk_of(dense(chunk).codec, sum);
  }
  return mean;
}

// A deputy sends its rounding error later, as an owner does, but the momentum is the owner's alone.
// With a rotation of its own, its error is independent of the owner's.
PackedChunk StepValues::packed_mean(std::uint32_t chunk, std::span<const WeightedChunk> shares,
                                    std::optional<std::uint16_t> deputy) {
  Reduction how{codec_, static_cast<std::uint32_t>(Random(step_).next()) + chunk};
  if (carry_) {
    FragmentMemory::Residual& residual = memory_->residuals[chunk];
    if (residual.is_owners == deputy.has_value()) residual = {{}, step_, !deputy};
    residual.step = step_;
    how.residual = &residual.values;
    how.carry = *carry_;
  }
  if (deputy) {
    how.seed += (*deputy + 1U) << 20U;
    how.carry.of_sum = 0;
  }
  return reduce(shape_of(chunk), shares, how);
}

Values StepValues::decoded(std::span<const ChunkTerm> results, const ChunkLayout& layout) const {
  std::vector<float> values(layout.elements());
  for (std::size_t i = 0; i < layout.count(); ++i) {
    const PackedChunk& chunk = results[i].values;
    if (chunk.bytes.empty()) return {};
    decode(chunk.codec, chunk.bytes.view(), layout.size(i), 0,
           std::span(values).subspan(layout.begin(i), layout.size(i)));
  }
  return values;
}

StepVectors StepValues::vectors_of(std::span<const ChunkTerm> results) const {
  Packed change{change_.elements(), {}};
  for (const ChunkTerm& result : results.first(change_.count()))
    change.chunks.push_back(result.values);
  return {std::move(change), decoded(results.subspan(change_.count()), moments_),
          decoded(results.last(buffers_.count()), buffers_)};
}

}  // namespace moshpit
