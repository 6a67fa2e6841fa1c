#include "train/shadow_model.hpp"

#include <algorithm>
#include <utility>

#include "train/estimates.hpp"
#include "train/model_memory.hpp"
#include "train/step_effect.hpp"

namespace moshpit {
namespace {

// For a smaller model a callback costs more than the copy, so one call serves several fragments.
constexpr std::size_t copied_at_once = std::size_t{1} << 22;
constexpr std::size_t most_spares = 1;

// Local steps beside an average have already corrected some of the peer's own noise, which the
// average removes too. So they count less, the more the others weigh: half among four equal peers.
// The first one counts fully, or averaging after each step would lower the learning rate.
float share_of_late_work(std::uint64_t late_steps, double share_of_others) {
  const double after_first = 1 - 1 / std::max(1.0, static_cast<double>(late_steps));
  return static_cast<float>(1 - 2 * share_of_others * after_first / 3);
}

void add_late_work(std::span<float> own, const float* before, const float* averaged, float share) {
  for (std::size_t i = 0; i < own.size(); ++i) own[i] = averaged[i] + share * (own[i] - before[i]);
}

// Calls function(values, offset) for what the pieces of a vector have of the range, in blocks that
// stay in the cache.
template <class Function>
void for_each_block(const std::vector<std::span<float>>& pieces, Range range, Function function) {
  constexpr std::size_t block = 8192;
  std::size_t offset = 0;
  for (const std::span<float> piece : pieces) {
    const std::size_t end = std::min(range.end, offset + piece.size());
    for (std::size_t at = std::max(range.begin, offset); at < end; at += block) {
      function(piece.subspan(at - offset, std::min(block, end - at)), at);
    }
    offset += piece.size();
  }
}

}  // namespace

ShadowModel::ShadowModel(const RunPlan& plan, TrainedModel model)
    : model_(std::move(model)),
      parameters_(model_.parameters.size()),
      buffers_(model_.statistics.size()),
      buffers_before_(buffers_),
      attachments_(model_.attachments.size()),
      finite_buffers_(model_.statistics) {
  for (std::uint32_t i = 0; i < plan.fragments; ++i) {
    parts_.push_back({share_of(plan, parameters_.size(), i)});
  }
  exchange(FragmentSet().set());
}

TrainedModel ShadowModel::trained() {
  TrainedModel shadow;
  shadow.parameters = shadow.gradients = parameters_;
  shadow.statistics = buffers_;
  shadow.own_memory = {&own_memory_, 1};
  shadow.attachments = attachments_;
  shadow.fetches_ranges = true;
  shadow.store = [this](std::span<const float> part) {
    if (!part.empty() && part.data() == attachments_.data()) has_new_attachments_ = true;
  };
  return shadow;
}

void ShadowModel::expect_average(std::uint32_t fragment, double share_of_others) {
  Part& part = parts_[fragment];
  if (part.has_news()) return;
  part.share_of_others = share_of_others;
  if (!spares_.empty()) {
    part.before = std::move(spares_.back());
    spares_.pop_back();
  }
  const auto values = std::span(parameters_).subspan(part.range.begin, part.range.size());
  part.before.assign(values.begin(), values.end());
}

void ShadowModel::replace_model() {
  for (Part& part : parts_) {
    part.replaces = true;
    steps_lost_ += std::exchange(part.steps_handed_over, 0);
  }
  replaces_buffers_ = true;
}

void ShadowModel::follow_discard() {
  if (std::exchange(own_memory_, 1) != 0) return;
  replace_model();
  resets_optimizer_ = true;
}

void ShadowModel::local_step_ended() {
  for (Part& part : parts_) ++part.steps_ahead;
}

void ShadowModel::take_back_steps(std::uint64_t count) {
  for (Part& part : parts_) part.steps_ahead -= std::min(part.steps_ahead, count);
}

std::uint64_t ShadowModel::take_steps(std::uint32_t fragment) {
  return std::exchange(parts_[fragment].steps_handed_over, 0);
}

double ShadowModel::take_steps_dropped(std::uint32_t fragment) {
  return std::exchange(parts_[fragment].steps_dropped, 0);
}

void ShadowModel::repair_buffers() {
  model_.fetch(model_.statistics);
  if (finite_buffers_.repair()) model_.store(model_.statistics);
}

bool ShadowModel::exchange(const FragmentSet& due) {
  std::vector<std::size_t> wanted;
  for (std::size_t i = 0; i < parts_.size(); ++i) {
    if ((due[i] || parts_[i].has_news()) && !parts_[i].is_left_out()) wanted.push_back(i);
  }
  if (wanted.empty()) return false;
  if (std::exchange(resets_optimizer_, false)) reset_optimizer();
  const Pieces pieces = model_.parameters_in_place ? model_.parameters_in_place() : Pieces();
  if (!pieces.empty()) {
    for (const std::size_t i : wanted) merge(parts_[i], pieces, due[i]);
  } else if (const auto& device = model_.device) {
    for (const std::size_t i : wanted) exchange_with_device(i, due, *device);
  } else if (!model_.fetches_ranges) {
    exchange_by_copy(0, parts_.size() - 1, due);
  } else if (parameters_.size() <= copied_at_once) {
    exchange_by_copy(wanted.front(), wanted.back(), due);
  } else {
    for (const std::size_t i : wanted) exchange_by_copy(i, i, due);
  }
  const bool hands_first_over = due[0] && wanted.front() == 0;
  if (hands_first_over || replaces_buffers_ || has_new_attachments_) exchange_buffers();
  return true;
}

void ShadowModel::exchange_by_copy(std::size_t first, std::size_t last, const FragmentSet& due) {
  const Range range{parts_[first].range.begin, parts_[last].range.end};
  const std::span<float> values = model_.parameters.subspan(range.begin, range.size());
  model_.fetch(values);
  if (model_.has_failed()) return;
  bool has_changed = false;
  for (std::size_t i = first; i <= last; ++i) {
    has_changed = merge(parts_[i], {model_.parameters}, due[i]) || has_changed;
  }
  if (has_changed) model_.store(values);
}

// The merge is linear in the model's values, so taking an average needs neither a read nor a wait.
void ShadowModel::exchange_with_device(std::size_t fragment, const FragmentSet& due,
                                       const DeviceCallbacks& device) {
  Part& part = parts_[fragment];
  if (due[fragment] && !part.replaces) return exchange_by_copy(fragment, fragment, due);
  if (model_.has_failed()) return;
  const std::span<float> values = model_.parameters.subspan(part.range.begin, part.range.size());
  const float kept = part.replaces ? 0 : share_of_late_work(part.steps_ahead, part.share_of_others);
  std::ranges::fill(values, 0.0F);
  if (merge(part, {model_.parameters}, false)) device.blend(values, kept);
}

// The only pass over the fragment on the training thread. True if it has changed the model.
bool ShadowModel::merge(Part& part, const Pieces& pieces, bool hands_over) {
  if (part.is_left_out()) return false;
  const bool had_news = part.has_news();
  const float share = share_of_late_work(part.steps_ahead, part.share_of_others);
  for_each_block(pieces, part.range, [&](std::span<float> own, std::size_t at) {
    if (part.replaces) {
      std::copy_n(&parameters_[at], own.size(), own.begin());
      return;
    }
    if (had_news) add_late_work(own, &part.before[at - part.range.begin], &parameters_[at], share);
    if (hands_over) std::ranges::copy(own, &parameters_[at]);
  });
  if (std::exchange(part.replaces, is_frozen_)) steps_lost_ += std::exchange(part.steps_ahead, 0);
  if (had_news) part.steps_dropped += (1 - share) * static_cast<double>(part.steps_ahead);
  if (hands_over) part.steps_handed_over += std::exchange(part.steps_ahead, 0);
  std::vector<float> spare = std::exchange(part.before, {});
  if (!spare.empty() && spares_.size() < most_spares) spares_.push_back(std::move(spare));
  return had_news;
}

void ShadowModel::exchange_buffers() {
  if (std::exchange(has_new_attachments_, false)) {
    std::ranges::copy(attachments_, model_.attachments.begin());
    model_.store(model_.attachments);
  }
  const std::span<float> own = model_.statistics;
  model_.fetch(own);
  if (model_.has_failed()) return;
  const bool was_repaired = finite_buffers_.repair();
  const bool replaces = std::exchange(replaces_buffers_, is_frozen_);
  const bool was_averaged = buffers_ != buffers_before_;
  if (replaces) {
    std::ranges::copy(buffers_, own.begin());
  } else if (was_averaged) {
    apply_to_estimates(all_averaged(buffers_), 0, buffers_before_, own);
  }
  finite_buffers_.note();
  std::ranges::copy(own, buffers_.begin());
  buffers_before_ = buffers_;
  if (was_repaired || replaces || was_averaged) model_.store(own);
  if (attachments_.empty()) return;
  model_.fetch(model_.attachments);
  if (model_.has_failed() || has_new_attachments_) return;  // loaded during a callback
  std::ranges::copy(model_.attachments, attachments_.begin());
}

void ShadowModel::reset_optimizer() {
  zero_part(model_, model_.optimizer_state);
  zero_part(model_, model_.own_memory);
}

}  // namespace moshpit
