#include "replica/sponsorship.hpp"

#include <algorithm>
#include <functional>

#include "base/norms.hpp"

namespace moshpit {
namespace {

// In periods of the members. Older work began from a model that is too different.
constexpr std::uint64_t oldest_work = 100;

}  // namespace

Sponsorship::Sponsorship(const ReplicaLayout& layout, const RunState& replica,
                         const Fingerprints& theirs, Time now)
    : layout_(layout),
      changes_(layout.plan().fragments),
      visits_(layout.plan().fragments, {replica.step, now}) {
  const Fingerprints own = fingerprints_of(replica);
  for (const ReplicaLayout::Piece& piece : layout.pieces()) {
    const std::size_t i = piece.fragment.value_or(0);
    const bool both_have_it = piece.fragment && i < theirs.size() && theirs[i] == own[i];
    mirror_.push_back(both_have_it ? replica.more[i].part(piece.offset, piece.range.size())
                                   : Values());
  }
}

std::optional<PieceUpdate> Sponsorship::swap_piece(ReplicaQuestion question,
                                                   const RunState& replica) {
  if (question.index >= mirror_.size()) return std::nullopt;
  const ReplicaLayout::Piece& piece = layout_.pieces()[question.index];
  if (!piece.fragment) return std::nullopt;
  const std::size_t size = piece.range.size();
  const bool has_work = !question.changes.empty();
  if (has_work && !layout_.collect(piece, std::move(question.changes), changes_[*piece.fragment])) {
    return std::nullopt;
  }

  Values& kept = mirror_[question.index];
  const Codec codec = kept.empty() ? Codec::int8 : Codec::int1;
  std::vector<float> mirror = kept.copied();
  mirror.resize(size);
  std::vector<float> change(size);
  copy_from(replica, piece.range, change);
  std::ranges::transform(change, mirror, change.begin(), std::minus());
  PieceUpdate update{replica.step, {}, layout_.encoded(piece, codec, ++swaps_, change)};
  if (update.changes.empty() || !layout_.apply(update, piece, mirror)) return std::nullopt;
  kept = std::move(mirror);
  return update;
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
