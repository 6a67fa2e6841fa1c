#include "replica/sponsorship.hpp"

#include <algorithm>

#include "base/influence.hpp"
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

// Less weight, as a member gets, would bound nothing while the members pause.
WorkVerdict Sponsorship::bound(FollowerWork& work, const ReplicaQuestion& question,
                               const Provenance& own) const {
  const Magnitude& update = question.update;
  const Gauge& gauge = own.gauges[update_gauge];
  const double usual =
      std::max(allowed_by(gauge.usual, update.scale), allowed_by(gauge.now, update.scale));
  const double outlying = layout_.plan().outlier_factor * usual;
  if (outlying == 0) return WorkVerdict::counts;
  const Influence influence = influence_of_follower(own, question.setup, update);
  if (update.norm > std::max(outlying, influence.explicable_norm)) return WorkVerdict::outlier;
  const double limit = influence.limit * std::max(usual, influence.harmless_norm);
  work.scale = limit / std::max(limit, update.norm);
  return update.norm > std::max(outlying, limit) ? WorkVerdict::excused : WorkVerdict::counts;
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
  const WorkVerdict verdict = bound(work, question, latest);
  if (verdict == WorkVerdict::outlier) return verdict;
  if (step > before.step + oldest_work * visits_.size()) return WorkVerdict::too_old;
  if (work_.size() == visits_.size()) work_.erase(work_.begin());  // this member makes no steps
  work_.push_back(std::move(work));
  return verdict;
}

}  // namespace moshpit
