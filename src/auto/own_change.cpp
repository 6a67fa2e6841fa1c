#include "auto/own_change.hpp"

#include <cmath>
#include <functional>
#include <utility>

namespace moshpit {
namespace {

// Packed means take the place of a former anchor, whose memory then serves for the next one. They
// pile up while a peer pauses.
constexpr std::size_t most_kept_means = 4;

}  // namespace

OwnChange::OwnChange(Range range, std::span<const ChunkShape> chunks, Values anchor)
    : range_(range), chunks_(chunks), anchor_(std::move(anchor)), base_(anchor_) {}

std::optional<PackedWork> OwnChange::take_work() {
  steps_waiting_ = 0;
  if (!waiting_) return std::nullopt;
  under_way_ = waiting_->change;
  edit_.work_taken();
  std::ranges::transform(explained_, waiting_->fresh, explained_.begin(), std::plus());
  return std::exchange(waiting_, std::nullopt);
}

// Work that no mean has taken is still in the weights. Until the next pack, it waits again.
void OwnChange::step_failed() {
  Packed sent = std::exchange(under_way_, {});
  if (!sent.empty() && !waiting_) waiting_ = PackedWork{std::move(sent), {}, norm_};
}

// The same for single chunks. Their norm is not known.
void OwnChange::wait_with_rest_of(const Packed& taken) {
  const auto is_missing = [](const PackedChunk& chunk) { return chunk.bytes.view().empty(); };
  if (waiting_ || under_way_.empty() || std::ranges::none_of(taken.chunks, is_missing)) return;
  Packed rest = packed_zeros(chunks_, under_way_.chunks[0].codec);
  for (std::size_t i = 0; i < rest.chunks.size(); ++i) {
    if (is_missing(taken.chunks[i])) rest.chunks[i] = under_way_.chunks[i];
  }
  waiting_ = PackedWork{.change = std::move(rest), .is_partial = true};
}

void OwnChange::step_ended(Values anchor, Packed taken, Merge merge, const Packed& mean,
                           const Packed& others_edit) {
  taken.empty() ? step_failed() : wait_with_rest_of(taken);
  if (edit_.step_ended(taken, others_edit)) waiting_.reset();  // it would bring the edit again
  if (!std::exchange(under_way_, {}).empty()) taken_.push_back({std::move(taken), merge.pull});
  if (!mean.empty() && kept_means_.size() < most_kept_means && base_.data() == anchor_.data()) {
    kept_means_.push_back(mean);
    base_ = anchor;
  }
  merges_ = {merges_.pull + merge.pull, merges_.lead + merge.lead};
  latest_lead_ = merge.lead > 0 ? TakenWork{mean, -merge.lead} : TakenWork();
  ++means_;
  move_anchor(std::move(anchor));
}

void OwnChange::anchor_jumped(Values anchor) {
  has_jumped_ = has_jumped_ || anchor != anchor_;  // a replay may leave a fragment as it was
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
  device_has_anchor_ = false;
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

void OwnChange::weights_edited() {
  edit_.happened(chunks_.size());
  waiting_.reset();
}

bool OwnChange::has_work_in(Codec codec) const {
  return waiting_ && waiting_->change.chunks[0].codec == codec &&
         !(waiting_->is_partial && under_way_.empty());
}

// A checkpoint measures first, and then saves W itself.
DriftOrder OwnChange::drift_order(const PassOrder& order) const {
  if (order.copies_weights || is_discarded_) return {};
  const bool pulls =
      taken_.size() == 1 && taken_[0].pull < 1 && !has_jumped_ && kept_means_.size() == means_;
  DriftOrder drift = drift_.order(pulls, steps_ahead_ + steps_waiting_);
  if (order.kind == PassOrder::Kind::measure) drift.advance = 0;
  return drift;
}

Pass OwnChange::begin_pass(const PassOrder& order) {
  if (order.copies_weights && waiting_) waiting_->weights = {};  // to make room for the next copy
  Pass pass{range_, chunks_, order, base_, anchor_, is_discarded_, taken_};
  for (const Packed& mean : edit_.skipped()) pass.taken.push_back({mean, 1});
  pass.means = kept_means_;
  pass.under_way = under_way_;
  pass.rounding_seed = roundings_.next();
  pass.drift = drift_order(order);
  pass.order.magnified = magnified_near(order.magnified, range_.begin, range_.size());
  // A jump cannot be told from the means beside it, so those are taken plainly. The lead is added
  // apart from them, or each merge would cost the fleet its momentum.
  if (has_jumped_ || means_ == 0) {
    for (TakenWork& one : pass.taken) one.pull = 1;
    if (!latest_lead_.work.empty()) pass.taken.push_back(latest_lead_);
    return pass;
  }
  double pulls = 0;  // of the means that have taken work
  for (const TakenWork& one : taken_) pulls += one.pull;
  // Only a peer that had weight in a mean has a pull below 1.
  const auto count = static_cast<double>(taken_.size());
  if (pulls < count) pass.mean_pull = pulls / count;
  pass.beyond = (merges_.pull - pulls + merges_.lead) / static_cast<double>(means_) - 1;
  pass.beyond_per_share = pulls / static_cast<double>(means_);
  return pass;
}

void OwnChange::end_pass(const PassOrder& order, PassResult result) {
  drift_.pass_ended(drift_order(order), steps_ahead_ + steps_waiting_);
  if (has_news()) device_has_anchor_ = false;
  if (is_discarded_) steps_ahead_ = 0;
  if (order.notes_zeros && steps_ahead_ > 0) zeros_ = std::move(result.zeros);
  std::ranges::transform(explained_, result.rest, explained_.begin(), std::plus());
  base_ = anchor_;
  taken_.clear();
  edit_.pass_ended();
  kept_means_.clear();
  merges_ = {0, 0};
  latest_lead_ = {};
  means_ = 0;
  has_jumped_ = is_discarded_ = false;
  if (order.kind == PassOrder::Kind::apply) return;
  norm_ = std::sqrt(result.squares);
  if (order.kind != PassOrder::Kind::pack) return;
  ChangeSketch fresh{};
  std::ranges::transform(result.change, explained_, fresh.begin(), std::minus());
  waiting_ = PackedWork{std::move(result.packed), fresh, norm_, std::move(result.weights),
                        !under_way_.empty()};
  steps_waiting_ += std::exchange(steps_ahead_, 0);
}

}  // namespace moshpit
