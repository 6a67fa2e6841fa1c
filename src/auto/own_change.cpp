#include "auto/own_change.hpp"

#include <array>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

#include "base/norms.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

// Calls function(values, offset) for what the pieces have of the range. Offsets count from its
// beginning.
template <class Function>
void for_each_piece(const WeightPieces& pieces, Range range, Function function) {
  std::size_t offset = 0;
  for (const std::span<float> piece : pieces) {
    const Range both{std::max(range.begin, offset), std::min(range.end, offset + piece.size())};
    if (both.begin < both.end) {
      function(piece.subspan(both.begin - offset, both.size()), both.begin - range.begin);
    }
    offset += piece.size();
  }
}

// A count sketch: each value goes into one lane, with a pseudo-random sign for each row of lanes.
// The rows also turn by a pseudo-random amount, or one column of a matrix would fill a single lane.
void add_to_sketch(std::span<const float> values, std::size_t chunk, ChangeSketch& sketch) {
  constexpr std::size_t lanes = ChangeSketch().size();
  constexpr std::size_t rows_of_a_draw = 32;
  Random random(chunk);
  for (std::size_t first = 0; first < values.size(); first += lanes * rows_of_a_draw) {
    const auto part =
        values.subspan(first, std::min(lanes * rows_of_a_draw, values.size() - first));
    std::uint64_t bits = random.next();
    ChangeSketch sums{};
    std::size_t at = 0;
    for (; at + lanes <= part.size(); at += lanes, bits >>= 1U) {
      const float sign = 1 - 2 * static_cast<float>(bits & 1U);
      for (std::size_t lane = 0; lane < lanes; ++lane) sums[lane] += sign * part[at + lane];
    }
    for (; at < part.size(); ++at) sums[at % lanes] += part[at];
    const std::uint64_t turn = random.next();
    for (std::size_t lane = 0; lane < lanes; ++lane) {
      const bool flips = (turn >> (rows_of_a_draw + lane) & 1U) != 0;
      sketch[(lane + turn) % lanes] += flips ? -sums[lane] : sums[lane];
    }
  }
}

void subtract(const Packed& change, double factor, std::size_t chunk, ChunkTensors tensors,
              std::span<float> values) {
  if (change.empty() || change.chunks[chunk].bytes.empty()) return;
  add_packed(tensors, {change.chunks[chunk].codec, change.chunks[chunk].bytes.view(), -factor},
             values);
}

// `move` is -pull * sent. Returns the share of the sent change that still lies between the base and
// the weights.
float share_not_undone(std::span<const float> move, double pull, const WeightPieces& weights,
                       Range range, std::span<const float> base) {
  const double length = norm_of(move);
  if (length == 0) return 1;
  constexpr std::size_t lanes = 8;  // which the compiler can vectorise
  std::array<double, lanes> products{};
  for_each_piece(weights, range, [&](std::span<float> own, std::size_t at) {
    const auto add = [&](std::size_t i, std::size_t lane) {
      products[lane] += double{base[at + i] - own[i]} * move[at + i];
    };
    std::size_t i = 0;
    for (; i + lanes <= own.size(); i += lanes) {
      for (std::size_t lane = 0; lane < lanes; ++lane) add(i + lane, lane);
    }
    for (; i < own.size(); ++i) add(i, 0);
  });
  const double share = pull * std::reduce(products.begin(), products.end()) / (length * length);
  return share > 0 ? static_cast<float>(std::min(share, 1.0)) : 0;
}

}  // namespace

OwnChange::OwnChange(Range range, std::span<const ChunkShape> chunks, Values anchor)
    : range_(range), chunks_(chunks), anchor_(std::move(anchor)), base_(anchor_) {}

std::optional<PackedWork> OwnChange::take_work() {
  steps_waiting_ = 0;
  if (!waiting_) return std::nullopt;
  under_way_ = waiting_->change;
  std::ranges::transform(explained_, waiting_->fresh, explained_.begin(), std::plus());
  return std::exchange(waiting_, std::nullopt);
}

// Work that no mean has taken is still in the weights. Until the next pack, it waits again.
void OwnChange::step_failed() {
  Packed sent = std::exchange(under_way_, {});
  if (!sent.empty() && !waiting_) waiting_ = PackedWork{std::move(sent), {}, norm_};
}

void OwnChange::step_ended(Values anchor, Packed taken, Merge merge) {
  if (taken.empty()) step_failed();
  if (!std::exchange(under_way_, {}).empty()) taken_.push_back({std::move(taken), merge.pull});
  merges_ = {merges_.pull + merge.pull, merges_.lead + merge.lead};
  ++means_;
  move_anchor(std::move(anchor));
}

void OwnChange::anchor_jumped(Values anchor) {
  has_jumped_ = true;
  move_anchor(std::move(anchor));
}

void OwnChange::move_anchor(Values anchor) {
  anchor_ = std::move(anchor);
  if (waiting_) waiting_->weights = {};
}

void OwnChange::anchor_caught_up(Values anchor) {
  base_ = anchor_ = std::move(anchor);
  under_way_ = {};
  explained_ = {};
}

std::uint64_t OwnChange::discard() {
  const std::uint64_t steps = steps_ahead_ + steps_waiting_;
  *this = OwnChange(range_, chunks_, anchor_);
  is_discarded_ = true;
  return steps;
}

void OwnChange::continue_work() {
  *this = OwnChange(range_, chunks_, anchor_);
  steps_ahead_ = 1;
}

bool OwnChange::has_work_in(Codec codec) const {
  return waiting_ && waiting_->change.chunks[0].codec == codec &&
         !(waiting_->is_partial && under_way_.empty());
}

bool OwnChange::pass(const WeightPieces& weights, const PassOrder& order) {
  const bool changes_weights = has_news();
  if (is_discarded_) steps_ahead_ = 0;
  std::vector<float> room(chunks_.front().elements);
  PackedWork work{.change = {range_.size(), {}}, .is_partial = !under_way_.empty()};
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    const std::span<float> values = std::span(room).first(chunks_[chunk].elements);
    if (changes_weights) apply(chunk, weights, order, values);
    if (order.kind == PassOrder::Kind::apply) continue;
    read_change(chunk, weights, values);
    pack_chunk(chunk, values, order, work);
  }
  end_pass(weights, order, std::move(work));
  return changes_weights;
}

void OwnChange::apply(std::size_t chunk, const WeightPieces& weights, const PassOrder& order,
                      std::span<float> room) {
  const std::size_t first = chunks_[chunk].tensors.first;
  const Range range{range_.begin + first, range_.begin + first + room.size()};
  const std::span<const float> anchor = std::span<const float>(anchor_).subspan(first, room.size());
  const std::span<const float> base = std::span<const float>(base_).subspan(first, room.size());
  if (is_discarded_) {
    return for_each_piece(weights, range, [&](std::span<float> own, std::size_t at) {
      std::ranges::copy(anchor.subspan(at, own.size()), own.begin());
    });
  }
  // A jump cannot be told from the means beside it, so those are taken plainly.
  std::ranges::fill(room, 0.0F);
  double pulls = 0;  // of the means that have taken work
  for (const auto& [sent, of_sent] : taken_) {
    const double pull = has_jumped_ ? 1 : of_sent;
    subtract(sent, pull, chunk, chunks_[chunk].tensors, room);
    pulls += pull;
  }
  // Only a peer that had weight in a mean has a pull below 1.
  const auto count = static_cast<double>(taken_.size());
  const bool may_shrink = pulls < count && !order.is_over_zeros;
  const float share = may_shrink ? share_not_undone(room, pulls / count, weights, range, base) : 1;
  const double merged = merges_.pull - (1 - share) * pulls + merges_.lead;
  const auto beyond_means = static_cast<float>(has_jumped_ ? 0 : merged / means_ - 1);
  for (std::size_t i = 0; i < room.size(); ++i) {
    room[i] = share * room[i] + beyond_means * (anchor[i] - base[i]);
  }
  add_to_sketch(room, chunk, explained_);
  for_each_piece(weights, range, [&](std::span<float> own, std::size_t at) {
    for (std::size_t i = 0; i < own.size(); ++i) {
      own[i] += (anchor[at + i] - base[at + i]) + room[at + i];
    }
  });
}

void OwnChange::read_change(std::size_t chunk, const WeightPieces& weights,
                            std::span<float> change) const {
  const std::size_t first = chunks_[chunk].tensors.first;
  const Range range{range_.begin + first, range_.begin + first + change.size()};
  const std::span<const float> anchor =
      std::span<const float>(anchor_).subspan(first, change.size());
  for_each_piece(weights, range, [&](std::span<float> own, std::size_t at) {
    for (std::size_t i = 0; i < own.size(); ++i) change[at + i] = own[i] - anchor[at + i];
  });
}

// Until the pass ends, the work has the sum of squares, and the sketch of the whole change.
void OwnChange::pack_chunk(std::size_t chunk, std::span<float> change, const PassOrder& order,
                           PackedWork& work) const {
  const double norm = norm_of(change);
  work.norm += norm * norm;
  if (order.kind != PassOrder::Kind::pack) return;
  add_to_sketch(change, chunk, work.fresh);
  const ChunkTensors tensors = chunks_[chunk].tensors;
  subtract(under_way_, 1, chunk, tensors, change);
  const auto seed = order.seed + static_cast<std::uint32_t>(chunk);
  auto packed = pack(tensors, change, order.codec, seed);
  if (!packed) work.norm = HUGE_VAL;
  work.change.chunks.push_back(std::move(packed).value_or(PackedChunk()));
}

void OwnChange::end_pass(const WeightPieces& weights, const PassOrder& order, PackedWork work) {
  base_ = anchor_;
  taken_.clear();
  merges_ = {0, 0};
  means_ = 0;
  has_jumped_ = is_discarded_ = false;
  if (order.kind == PassOrder::Kind::apply) return;
  norm_ = work.norm = std::sqrt(work.norm);
  if (order.kind != PassOrder::Kind::pack) return;
  std::ranges::transform(work.fresh, explained_, work.fresh.begin(), std::minus());
  waiting_.reset();  // first, because it may hold a copy of the weights
  if (order.copies_weights) {
    work.weights = Values::written(range_.size(), {}, [&](std::span<float> copy) {
      for_each_piece(weights, range_, [&](std::span<float> own, std::size_t at) {
        std::ranges::copy(own, copy.subspan(at).begin());
      });
    });
  }
  waiting_ = std::move(work);
  steps_waiting_ += std::exchange(steps_ahead_, 0);
}

}  // namespace moshpit
