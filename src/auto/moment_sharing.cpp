#include "auto/moment_sharing.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/chunk_layout.hpp"
#include "base/norms.hpp"
#include "codec/codec.hpp"
#include "codec/finite.hpp"
#include "wire/chunk.hpp"

namespace moshpit {
namespace {

// Adam with the usual lowest beta2, 0.95, forgets the shared moments in about so many steps.
constexpr std::uint64_t steps_between_shares = 20;
// The changes get so many times the bytes of the summaries.
constexpr std::size_t share_of_bytes = 10;
// Adam hides the scale of a peer's gradients, so one that sums its loss instead of averaging it is
// no outlier. Its moments would stall everybody. A mean of five times the own gradients is ignored.
constexpr double largest_rise = 25;

}  // namespace

bool MomentSharing::is_due() const {
  const std::size_t size = model_.second_moments ? model_.second_moments->summary.size() : 0;
  const std::size_t bytes =
      encoded_size(Codec::bf16, size) + ChunkLayout(size).count() * result_header_size;
  const bool is_affordable = bytes_since_ >= share_of_bytes * bytes;
  return size > 0 &&
         (is_asked_ || (is_affordable && position_ >= shared_at_ + steps_between_shares));
}

void MomentSharing::submit(Submission& submission, double weight) const {
  if (!model_.second_moments || !submission.provenance.tempo) return;
  Tempo& tempo = *submission.provenance.tempo;
  submission.moments = own_;
  // A peer without weight would start a round in which nobody has any.
  tempo.moments = weight > 0 ? static_cast<std::uint32_t>(own_.size()) : 0;
  tempo.lacks_moments = !has_shared_;
  tempo.delays_moments = weight > 0 && own_.empty();
}

void MomentSharing::step_ended(const Review& review) {
  const Tempo tempo = review.provenance.tempo.value_or(Tempo());
  if (!model_.second_moments || !tempo.costs.has_company) return;
  position_ = tempo.position;
  for (const PackedChunk& chunk : review.mean.chunks) bytes_since_ += chunk.bytes.view().size();
  is_asked_ = review.moments.empty() && (is_asked_ || tempo.lacks_moments || tempo.moments > 0);
  if (review.moments.empty()) return;
  const bool fits = review.moments.size() == model_.second_moments->summary.size();
  const double own = norm_of(own_);
  if (fits && (own == 0 || norm_of(review.moments) <= largest_rise * own)) mean_ = review.moments;
  own_ = {};
  shared_at_ = position_;
  bytes_since_ = 0;
  has_shared_ = true;
}

void MomentSharing::exchange() {
  if (!model_.second_moments) return;
  const SecondMoments& moments = *model_.second_moments;
  if (const Values mean = std::exchange(mean_, {}); !mean.empty()) {
    std::ranges::copy(mean, moments.summary.begin());
    moments.write();
  }
  if (!own_.empty() || !is_due()) return;
  moments.read();
  if (model_.has_failed() || !is_due()) return;
  if (!all_finite(moments.summary)) std::ranges::fill(moments.summary, 0.0F);
  own_ = std::vector<float>(moments.summary.begin(), moments.summary.end());
}

void MomentSharing::restart() {
  own_ = mean_ = {};
  has_shared_ = false;
}

}  // namespace moshpit
