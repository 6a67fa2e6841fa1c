#include "replica/result_log.hpp"

#include <algorithm>
#include <utility>

namespace moshpit {
namespace {

constexpr std::size_t affordable_log = std::size_t{32} << 20;  // bytes
constexpr std::size_t most_entries = 1024;

}  // namespace

// A quarter of the parameters' size is 7 periods of int1. More than their size would never be sent.
std::size_t ResultLog::capacity() const {
  const std::size_t whole = layout_.plan().changes * sizeof(float);
  return std::clamp(affordable_log, whole / 4, whole);
}

void ResultLog::add(std::uint64_t step, Packed mean, Time now) {
  if (step <= since_ || entries_.contains(step)) return;
  Entry& entry = entries_[step] = {std::move(mean), now};
  for (const PackedChunk& chunk : entry.mean.chunks) entry.bytes += chunk.bytes.view().size();
  bytes_ += entry.bytes;
  while (bytes_ > capacity() || entries_.size() > most_entries)
    forget_until(entries_.begin()->first);
}

void ResultLog::forget_until(std::uint64_t step) {
  since_ = std::max(since_, step);
  for (; !entries_.empty() && entries_.begin()->first <= since_; entries_.erase(entries_.begin())) {
    bytes_ -= entries_.begin()->second.bytes;
  }
  fingerprints_.erase(fingerprints_.begin(), fingerprints_.lower_bound(since_));
}

void ResultLog::note(RunState replica) {
  if (!has_replica()) forget_until(replica.step);
  replica_ = std::move(replica);
  fingerprints_[replica_.step] = fingerprints_of(replica_);
}

void ResultLog::clear() {
  replica_ = {};
  since_ = bytes_ = 0;
  entries_.clear();
  fingerprints_.clear();
}

ReplicaHead ResultLog::head(std::optional<std::uint64_t> step, Time now) const {
  ReplicaHead head{replica_.step, replica_.position, replica_.work_by_fragment,
                   replica_.step - std::min(since_, replica_.step)};
  if (entries_.size() > layout_.plan().fragments && now > entries_.begin()->second.time) {
    const Entry& oldest = entries_.begin()->second;
    head.logged_rate = static_cast<double>(bytes_ - oldest.bytes) / seconds(now - oldest.time);
  }
  if (step && fingerprints_.contains(*step)) head.fingerprints = fingerprints_.at(*step);
  return head;
}

std::optional<std::vector<EncodedChunk>> ResultLog::results(const ReplicaLayout::Piece& piece,
                                                            std::uint64_t step,
                                                            std::uint64_t until) const {
  if (step < since_ || !piece.fragment) return std::nullopt;
  std::vector<EncodedChunk> all;
  std::size_t bytes = 0;
  for (const auto& [number, entry] : entries_) {
    const bool is_wanted = number > step && number <= until;
    if (!is_wanted || fragment_at(layout_.plan(), number) != piece.fragment) continue;
    for (EncodedChunk& result : ReplicaLayout::encoded(piece, entry.mean)) {
      bytes += result.values.size();
      if (bytes > piece.range.size() * sizeof(float)) return std::nullopt;
      all.push_back(std::move(result));
    }
  }
  return all;
}

PieceUpdate ResultLog::update(const ReplicaLayout::Piece& piece, std::optional<std::uint64_t> step,
                              std::uint64_t until) const {
  if (until == 0 || until > replica_.step) until = replica_.step;
  if (step >= until) return {*step};
  if (auto all = step ? results(piece, *step, until) : std::nullopt) {
    return {until, {}, *std::move(all)};
  }
  std::vector<float> values(piece.range.size());
  copy_from(replica_, piece.range, values);
  const ByteView bytes = std::as_bytes(std::span(values));
  return {replica_.step, {bytes.begin(), bytes.end()}};
}

}  // namespace moshpit
