#include "replica/sync.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace moshpit {

ReplicaHead Sync::head(const Cadence& cadence, Time now) const {
  const RunState& replica = history_.replica();
  ReplicaHead head{replica.step, replica.position, replica.work_by_fragment,
                   replica.step - std::min(history_.logged_since(), replica.step)};
  head.period = seconds(cadence.period);
  head.local_step = seconds(cadence.local_step);
  const std::uint32_t fragments = layout_.plan().fragments;
  if (history_.results().size() <= fragments) return head;
  const History::Logged& oldest = history_.results().begin()->second;
  // A member that has just caught up has logged its backlog at once.
  const double planned = head.period * static_cast<double>(head.logged_steps - 1) / fragments;
  const double time = std::max(planned, seconds(now - oldest.time));
  if (time > 0)
    head.logged_rate = static_cast<double>(history_.logged_bytes() - oldest.bytes) / time;
  return head;
}

void Sync::begin_mirror(const Fingerprints& theirs) {
  const RunState& replica = history_.replica();
  const Fingerprints own = fingerprints_of(replica);
  history_.mirror().clear();
  for (const ReplicaLayout::Piece& piece : layout_.pieces()) {
    const std::size_t i = piece.fragment.value_or(0);
    const bool both_have_it = piece.fragment && i < theirs.size() && theirs[i] == own[i];
    history_.mirror().push_back(
        both_have_it ? replica.more[i].part(piece.offset, piece.range.size()) : Values());
  }
}

std::optional<PieceUpdate> Sync::answer(const ReplicaQuestion& question) {
  const ReplicaLayout::Piece& piece = layout_.pieces()[question.index];
  const std::uint64_t newest = history_.replica().step;
  if (question.holds_mirror && piece.fragment)
    return difference(piece, history_.mirror().at(question.index));
  const std::uint64_t until = question.until == 0 ? newest : std::min(question.until, newest);
  auto update = question.step ? results(piece, *question.step, until) : std::nullopt;
  if (update || question.results_only) return update;
  const std::vector<float> whole = values(piece);
  return PieceUpdate{newest, to_bytes(std::as_bytes(std::span(whole)))};
}

// Nothing if the values are shorter.
std::optional<PieceUpdate> Sync::results(const ReplicaLayout::Piece& piece, std::uint64_t step,
                                         std::uint64_t until) const {
  if (step >= until) return PieceUpdate{step};
  if (step < history_.logged_since() || !piece.fragment) return std::nullopt;
  PieceUpdate update{until};
  std::size_t bytes = 0;
  for (const auto& [number, entry] : history_.results()) {
    const bool is_wanted = number > step && number <= until;
    if (!is_wanted || fragment_at(layout_.plan(), number) != piece.fragment) continue;
    for (EncodedChunk& result : ReplicaLayout::encoded(piece, entry.mean)) {
      bytes += result.values.size();
      if (bytes > piece.range.size() * sizeof(float)) return std::nullopt;
      update.changes.push_back(std::move(result));
    }
  }
  return update;
}

std::optional<PieceUpdate> Sync::difference(const ReplicaLayout::Piece& piece, Values& held) {
  const Codec codec = held.empty() ? Codec::int8 : Codec::int1;
  std::vector<float> change = values(piece);
  std::vector<float> mirror = held.copied();
  mirror.resize(change.size());
  std::ranges::transform(change, mirror, change.begin(), std::minus());
  PieceUpdate update{
      history_.replica().step, {}, layout_.encoded(piece, codec, ++differences_, change)};
  if (update.changes.empty() || !layout_.apply(update, piece, mirror)) return std::nullopt;
  held = std::move(mirror);
  return update;
}

std::vector<float> Sync::values(const ReplicaLayout::Piece& piece) const {
  std::vector<float> all(piece.range.size());
  copy_from(history_.replica(), piece.range, all);
  return all;
}

}  // namespace moshpit
