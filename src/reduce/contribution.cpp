#include "reduce/contribution.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "base/assert.hpp"
#include "codec/codec.hpp"
#include "reduce/chunk_values.hpp"

namespace moshpit {
namespace {

// Sums of finite values that went beyond the largest float.
void bound(std::span<const float> values, std::span<float> sums) {
  constexpr float largest = std::numeric_limits<float>::max();
  for (std::size_t i = 0; i < sums.size(); ++i) {
    if (std::isfinite(values[i])) sums[i] = std::clamp(sums[i], -largest, largest);
  }
}

}  // namespace

Contribution::Contribution(const WeightedVector& vector, Codec codec)
    : vector_(&vector), codec_(codec), layout_(vector.size()) {
  MOSHPIT_ASSERT(vector.weights.size() == layout_.count());
  MOSHPIT_ASSERT(vector.residuals.empty() || vector.residuals.size() == layout_.elements());
  MOSHPIT_ASSERT(vector.residuals.empty() || codec != Codec::fp32);
}

void Contribution::make_room(Values spare) {
  residuals_ = SharedDraft(layout_.elements(), std::move(spare));
}

// Nothing of a vector that is empty.
std::span<const float> Contribution::part(std::span<const float> all, std::size_t chunk) const {
  if (all.empty()) return {};
  return all.subspan(layout_.begin(chunk), layout_.size(chunk));
}

// What this member owed before the round, as heavy as its values. Good until the next one is asked
// for.
std::span<const float> Contribution::brought(std::size_t chunk) {
  if (codec_ == Codec::fp32) return {};
  const double factor = vector_->residual_factor(chunk);
  const auto residuals = part(vector_->residuals, chunk);
  if (factor == 1) return residuals;
  brought_.assign(residuals.begin(), residuals.end());
  brought_.resize(layout_.size(chunk));
  multiply(brought_, static_cast<float>(factor));
  return brought_;
}

std::span<const float> Contribution::values(std::size_t chunk) {
  const auto values = part(vector_->values, chunk);
  const auto residuals = brought(chunk);
  if (residuals.empty()) return values;
  sum_.resize(values.size());
  if (!add_values(values, residuals, sum_)) bound(values, sum_);
  return sum_;
}

// Of fp32 the values are sent from where they lie.
Frame Contribution::frame(ChunkHeader header) {
  const std::size_t chunk = header.chunk;
  header.weight = weight(chunk);
  if (codec_ == Codec::fp32) {
    return fp32_frame(header, vector_->values, layout_.begin(chunk), layout_.size(chunk));
  }
  const ChunkTensors tensors{vector_->tensor_starts, layout_.begin(chunk)};
  auto frame = encode_finite_chunk(header, part(vector_->values, chunk), lost(chunk),
                                   brought(chunk), tensors);
  // A value is not finite, or only its sum with what is owed, which values() bounds.
  if (!frame) frame = encode_chunk(header, values(chunk), lost(chunk), tensors);
  return {{}, SharedBytes(*std::move(frame))};
}

std::span<float> Contribution::lost(std::size_t chunk) const {
  if (codec_ == Codec::fp32) return {};
  return residuals_.part(layout_.begin(chunk), layout_.size(chunk));
}

// What this member owes after the round, in the weight it carries from now on (the contributors'
// mean weight). Left out: what it owed before, times old weight / new weight, or nothing if that is
// too much. Contributor: what encoding its contribution lost, scaled by the same. Author: what
// encoding the mean lost, times the number of contributors, because each of them took that mean
// back; and what it owed before, if it is none of them. Without any weight nothing changes.
void Contribution::settle(const ChunkHeader& result, bool author, bool contributed) {
  if (codec_ == Codec::fp32) return;
  const std::size_t chunk = result.chunk;
  const auto residuals = lost(chunk);
  if (result.weight == 0) {
    std::ranges::copy(brought(chunk), residuals.begin());
    return;
  }
  const double lighter = weight(chunk) / result.weight;
  if (!(author || contributed)) {
    std::ranges::copy(brought(chunk), residuals.begin());
    return multiply(residuals, static_cast<float>(debt_factor(weight(chunk), result.weight)));
  }
  const auto all = static_cast<double>(result.contributors.count());
  // An honest mean weight is at least an equal part of this member's own.
  const double share = author ? all : std::min(all, lighter);
  const auto factor = static_cast<float>(share);
  if (factor == 1 && contributed) return;
  // Without what is not finite, which would keep this member out of every round to come.
  multiply(residuals, factor);
  if (!contributed && !add_values(residuals, brought(chunk), residuals)) multiply(residuals, 1);
}

Values Contribution::hand_over(WeightedVector& vector) {
  vector.residual_weights.clear();
  Values before = std::exchange(vector.residuals, residuals_.values());
  residuals_ = SharedDraft();
  return before;
}

}  // namespace moshpit
