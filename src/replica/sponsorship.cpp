#include "replica/sponsorship.hpp"

#include <algorithm>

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

bool Sponsorship::is_outlier(const Magnitude& update, const Gauge& own) const {
  const double usual =
      std::max(allowed_by(own.usual, update.scale), allowed_by(own.now, update.scale));
  const double limit = layout_.plan().outlier_factor * usual;
  return limit > 0 && update.norm > limit;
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
  if (is_outlier(question.update, latest.gauges[update_gauge])) return WorkVerdict::outlier;
  if (step > before.step + oldest_work * visits_.size()) return WorkVerdict::too_old;
  if (work_.size() == visits_.size()) work_.erase(work_.begin());  // this member makes no steps
  work_.push_back(std::move(work));
  return WorkVerdict::counts;
}

}  // namespace moshpit
