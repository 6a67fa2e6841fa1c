#include "replica/sponsorship.hpp"

#include <algorithm>

#include "average/influence.hpp"
#include "base/norms.hpp"

namespace moshpit {
namespace {

// In periods of the members. Older work began from a model that is too different.
constexpr std::uint64_t oldest_work = 100;

}  // namespace

Sponsorship::Sponsorship(const ReplicaLayout& layout, std::uint64_t step, Time now)
    : layout_(layout),
      changes_(layout.plan().fragments),
      visits_(layout.plan().fragments, {step, now}) {}

bool Sponsorship::collect(const ReplicaLayout::Piece& piece, std::vector<EncodedChunk> changes) {
  return changes.empty() ||
         (piece.fragment && layout_.collect(piece, std::move(changes), changes_[*piece.fragment]));
}

// As a member's, a large update counts less if other data may explain it. 0 for an outlier.
double Sponsorship::share_of_weight(const ReplicaQuestion& question, const Provenance& own) const {
  const Magnitude& update = question.update;
  const Gauge& gauge = own.gauges[update_gauge];
  const double usual =
      std::max(allowed_by(gauge.usual, update.scale), allowed_by(gauge.now, update.scale));
  const double outlying = layout_.plan().outlier_factor * usual;
  if (outlying == 0) return 1;
  const Influence influence = influence_of_follower(own, question.setup, update);
  if (update.norm > std::max(outlying, influence.explicable_norm)) return 0;
  const double limit = influence.limit * std::max(usual, influence.harmless_norm);
  return limit / std::max(limit, update.norm);
}

WorkVerdict Sponsorship::submit(const ReplicaQuestion& question, const Provenance& latest,
                                std::uint64_t step, Time now) {
  const Visit before = std::exchange(visits_[question.index], {step, now});
  FollowerWork work{question.index, std::exchange(changes_[question.index], {}),
                    std::min(question.samples, layout_.plan().weight_limit),
                    now - before.time + Duration{1}};
  const auto is_missing = [](const PackedChunk& chunk) { return chunk.bytes.empty(); };
  if (work.change.empty() || std::ranges::any_of(work.change.chunks, is_missing)) {
    return WorkVerdict::counts;  // it had no work
  }
  const double share = share_of_weight(question, latest);
  if (share == 0) return WorkVerdict::outlier;
  work.samples *= share;
  if (step > before.step + oldest_work * visits_.size()) return WorkVerdict::too_old;
  if (work_.size() == visits_.size()) work_.erase(work_.begin());  // this member makes no steps
  work_.push_back(std::move(work));
  return WorkVerdict::counts;
}

}  // namespace moshpit
