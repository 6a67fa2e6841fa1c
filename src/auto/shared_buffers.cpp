#include "auto/shared_buffers.hpp"

#include <algorithm>
#include <utility>

#include "train/estimates.hpp"
#include "train/step_effect.hpp"

namespace moshpit {

SharedBuffers::SharedBuffers(const TrainedModel& model)
    : model_(model),
      values_(model.statistics.size()),
      exchanged_(values_),
      attachments_(model.attachments.size()),
      finite_(model.statistics) {
  exchange();
  mean_ = values_;
}

void SharedBuffers::take_mean(Values mean, std::span<const float> given) {
  mean_ = std::move(mean);
  apply_to_estimates(all_averaged(mean_), 0, given, values_);
}

void SharedBuffers::replace(std::span<const float> values) {
  std::ranges::copy(values, values_.begin());
  mean_ = values_;
  replaces_ = true;
}

void SharedBuffers::exchange() {
  if (std::exchange(has_new_attachments_, false)) {
    std::ranges::copy(attachments_, model_.attachments.begin());
    model_.store(model_.attachments);
  }
  exchange_values();
  if (attachments_.empty() || model_.has_failed()) return;
  model_.fetch(model_.attachments);
  if (model_.has_failed() || has_new_attachments_) return;  // loaded during a callback
  std::ranges::copy(model_.attachments, attachments_.begin());
}

void SharedBuffers::exchange_values() {
  const std::span<float> own = model_.statistics;
  model_.fetch(own);
  if (model_.has_failed()) return;
  const bool was_repaired = finite_.repair();
  const bool replaces = std::exchange(replaces_, false);
  const bool was_averaged = values_ != exchanged_;
  if (replaces) {
    std::ranges::copy(values_, own.begin());
  } else if (was_averaged) {
    apply_to_estimates(all_averaged(values_), 0, exchanged_, own);
  }
  finite_.note();
  std::ranges::copy(own, values_.begin());
  exchanged_ = values_;
  if (was_repaired || replaces || was_averaged) model_.store(own);
}

void SharedBuffers::repair_model() {
  model_.fetch(model_.statistics);
  if (finite_.repair()) model_.store(model_.statistics);
}

}  // namespace moshpit
