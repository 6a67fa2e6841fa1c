#include "auto/moment_sharing.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>
#include <vector>

#include "auto/sensitive_weights.hpp"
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
// Weights that changed faster would throw the mean back and forth between peers that are far apart.
constexpr double steps_of_emphasis = 40;
// A new optimizer gets its whole weight after so many steps, or after as many as the run had made.
constexpr std::uint64_t steps_of_a_new_optimizer = 100;

double scale_of(std::span<const float> summary) {
  const double sum = std::accumulate(summary.begin(), summary.end(), 0.0);
  return sum > 0 ? sum / static_cast<double>(summary.size()) : 0;
}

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
  tempo.moment_scale = static_cast<float>(own_scale_);
  tempo.lacks_moments = !has_shared_;
  tempo.delays_moments = weight > 0 && own_.empty();
}

void MomentSharing::step_ended(const Review& review) {
  const Tempo tempo = review.provenance.tempo.value_or(Tempo());
  if (!model_.second_moments) return;
  if (!optimizer_began_at_) optimizer_began_at_ = tempo.position;
  if (!tempo.costs.has_company) {
    position_ = tempo.position;
    fisher_weights_ = {};
    return;
  }
  const auto steps = static_cast<double>(tempo.position - std::min(position_, tempo.position));
  emphasis_ *= std::pow(wanted_emphasis_ / emphasis_, steps / (steps + steps_of_emphasis));
  position_ = tempo.position;
  for (const PackedChunk& chunk : review.mean.chunks) bytes_since_ += chunk.bytes.view().size();
  is_asked_ = review.moments.empty() && (is_asked_ || tempo.lacks_moments || tempo.moments > 0);
  if (review.moments.empty()) return;
  if (review.moments.size() == model_.second_moments->summary.size())
    take_mean(review.moments, tempo);
  own_ = {};
  shared_at_ = position_;
  bytes_since_ = 0;
  has_shared_ = true;
}

float MomentSharing::emphasis() const {
  const std::uint64_t began = optimizer_began_at_.value_or(0);
  const std::uint64_t steps = std::min(began, steps_of_a_new_optimizer);
  const std::uint64_t age = std::min(position_ - std::min(position_, began), steps);
  return static_cast<float>(emphasis_ * static_cast<double>(age + 1) /
                            static_cast<double>(steps + 1));
}

void MomentSharing::take_mean(const Values& mean, const Tempo& group) {
  const double of_mean = scale_of(mean);
  const bool is_sound = of_mean > 0 && of_mean <= largest_rise * group.moment_scale;
  fisher_weights_ = {};
  if (is_sound && !own_.empty()) fisher_weights_ = {model_.second_moments->axes, own_, mean};
  std::vector<float> taken = mean.copied();
  wanted_emphasis_ = 1;
  // The median ignores the weights, and slow peers' moments are older and so larger.
  const double usual = std::min<double>(group.moment_scale, of_mean);
  if (group.drifts && is_sound) {
    const double scale = std::clamp(own_scale_, usual, largest_emphasis * largest_emphasis * usual);
    for (float& value : taken) value = static_cast<float>(value * (scale / of_mean));
    wanted_emphasis_ = std::sqrt(scale / usual);
  }
  const double own = norm_of(own_);
  if (own == 0 || norm_of(taken) <= largest_rise * own) mean_ = std::move(taken);
}

void MomentSharing::exchange() {
  if (!model_.second_moments) return;
  const SecondMoments& moments = *model_.second_moments;
  if (const Values mean = std::exchange(mean_, {}); !mean.empty()) {
    if (was_read_early_) read(moments);  // the model compares a mean with its latest read
    std::ranges::copy(mean, moments.summary.begin());
    moments.write();
  }
  if (!own_.empty() || !is_due()) return;
  read(moments);
  if (model_.has_failed() || !is_due()) return;
  own_ = std::vector<float>(moments.summary.begin(), moments.summary.end());
  own_scale_ = scale_of(own_);
}

void MomentSharing::read(const SecondMoments& moments) {
  was_read_early_ = false;
  moments.read();
  if (!all_finite(moments.summary)) std::ranges::fill(moments.summary, 0.0F);
  sensitive_ = sensitive_weights(moments);
}

std::span<const Magnified> MomentSharing::sensitive() {
  const std::optional<SecondMoments>& moments = model_.second_moments;
  if (!sensitive_ && moments && !moments->axes.empty()) {
    read(*moments);
    was_read_early_ = true;
  }
  return sensitive_ ? *sensitive_ : std::span<const Magnified>();
}

void MomentSharing::restart() {
  own_ = mean_ = {};
  own_scale_ = 0;
  fisher_weights_ = {};
  emphasis_ = wanted_emphasis_ = 1;
  has_shared_ = false;
  optimizer_began_at_.reset();
}

}  // namespace moshpit
