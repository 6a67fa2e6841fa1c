#include "auto/own_change.hpp"

#include <array>
#include <bit>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

#include "base/norms.hpp"
#include "base/wide_vectors.hpp"

namespace moshpit {
namespace {

constexpr std::array sign_of_bit{1.0F, -1.0F};  // a branch on a random bit is slow

// Each bit of `signs` is that of one whole row.
ChangeSketch signed_sum_of_rows(std::span<const float> values, std::uint64_t signs) {
  constexpr std::size_t lanes = ChangeSketch().size();
  const std::size_t rows = values.size() / lanes;
  ChangeSketch total = with_wide_vectors([=] {
    std::array<EightFloats, lanes / 8> sums{};
    for (std::size_t row = 0; row < rows; ++row) {
      const float sign = sign_of_bit[signs >> row & 1U];
#pragma GCC unroll 4
      for (std::size_t i = 0; i < lanes / 8; ++i) {
        EightFloats some;
        load_into(some, &values[row * lanes + 8 * i]);
        sums[i] += sign * some;
      }
    }
    return std::bit_cast<ChangeSketch>(sums);
  });
  for (std::size_t i = rows * lanes; i < values.size(); ++i) total[i % lanes] += values[i];
  return total;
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
    const ChangeSketch sums = signed_sum_of_rows(part, random.next());
    const std::uint64_t turn = random.next();
    for (std::size_t lane = 0; lane < lanes; ++lane) {
      const float sign = sign_of_bit[turn >> (rows_of_a_draw + lane) & 1U];
      sketch[(lane + turn) % lanes] += sign * sums[lane];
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
float share_not_undone(std::span<const float> move, double pull, std::span<const float> own,
                       std::span<const float> base) {
  const double length = norm_of(move);
  if (length == 0) return 1;
  constexpr std::size_t lanes = 8;  // which the compiler can vectorise
  const std::size_t whole = own.size() - own.size() % lanes;
  const auto product = [=](std::size_t i) { return double{base[i] - own[i]} * move[i]; };
  auto products = with_wide_vectors([=] {
    std::array<double, lanes> sums{};
    for (std::size_t i = 0; i < whole; i += lanes) {
#pragma GCC unroll 8
      for (std::size_t lane = 0; lane < lanes; ++lane) sums[lane] += product(i + lane);
    }
    return sums;
  });
  for (std::size_t i = whole; i < own.size(); ++i) products[0] += product(i);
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

bool OwnChange::pass(const WeightMemory& weights, const PassOrder& order) {
  const bool changes_weights = has_news();
  if (is_discarded_) steps_ahead_ = 0;
  std::vector<float> room(chunks_.front().elements);
  std::vector<float> converted(room.size());
  PackedWork work{.change = {range_.size(), {}}, .is_partial = !under_way_.empty()};
  for (std::size_t chunk = 0; chunk < chunks_.size(); ++chunk) {
    const std::span<float> values = std::span(room).first(chunks_[chunk].elements);
    const std::size_t first = range_.begin + chunks_[chunk].tensors.first;
    const std::span<float> own = weights.read(first, std::span(converted).first(values.size()));
    if (changes_weights) apply(chunk, own, order, values);
    if (order.kind != PassOrder::Kind::apply) {
      read_change(chunk, own, values);
      pack_chunk(chunk, values, order, work);
    }
    if (!changes_weights) continue;
    // An anchor is rounded to the nearest, so that all peers and exports end with the same weights.
    weights.write(first, own, is_discarded_ ? std::nullopt : std::optional(roundings_.next()));
  }
  end_pass(weights, order, std::move(work));
  return changes_weights;
}

void OwnChange::apply(std::size_t chunk, std::span<float> own, const PassOrder& order,
                      std::span<float> room) {
  const std::size_t first = chunks_[chunk].tensors.first;
  const std::span<const float> anchor = std::span<const float>(anchor_).subspan(first, room.size());
  const std::span<const float> base = std::span<const float>(base_).subspan(first, room.size());
  if (is_discarded_) {
    std::ranges::copy(anchor, own.begin());
    return;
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
  const float share = may_shrink ? share_not_undone(room, pulls / count, own, base) : 1;
  const double merged = merges_.pull - (1 - share) * pulls + merges_.lead;
  const auto beyond_means = static_cast<float>(has_jumped_ ? 0 : merged / means_ - 1);
  with_wide_vectors([=] {
    for (std::size_t i = 0; i < room.size(); ++i) {
      const float means = anchor[i] - base[i];
      const float rest = share * room[i] + beyond_means * means;
      own[i] += means + rest;
      room[i] = rest;
    }
  });
  add_to_sketch(room, chunk, explained_);
}

void OwnChange::read_change(std::size_t chunk, std::span<const float> own,
                            std::span<float> change) const {
  const auto anchor = std::span<const float>(anchor_).subspan(chunks_[chunk].tensors.first);
  with_wide_vectors([=] {
    for (std::size_t i = 0; i < own.size(); ++i) change[i] = own[i] - anchor[i];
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

void OwnChange::end_pass(const WeightMemory& weights, const PassOrder& order, PackedWork work) {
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
      const std::span<float> own = weights.read(range_.begin, copy);
      if (own.data() != copy.data()) std::ranges::copy(own, copy.begin());
    });
  }
  waiting_ = std::move(work);
  steps_waiting_ += std::exchange(steps_ahead_, 0);
}

}  // namespace moshpit
