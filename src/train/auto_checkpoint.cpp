#include "train/auto_checkpoint.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "codec/finite.hpp"
#include "train/attachments.hpp"
#include "train/checkpoint_notes.hpp"

namespace moshpit {
namespace {

constexpr const char* optimizer_section = "optimizer";

// Fetches the values in as many ranges as the run has fragments, which bounds the copies.
template <class Function>
void for_each_fetched(const RunPlan& plan, const TrainedModel& model, std::span<float> values,
                      Function function) {
  if (!model.fetches_ranges) model.fetch(values);
  for (std::uint32_t i = 0; i < plan.fragments; ++i) {
    const Range range = share_of(plan, values.size(), i);
    const std::span<float> part = values.subspan(range.begin, range.size());
    if (model.fetches_ranges) model.fetch(part);
    function(part);
  }
}

ValueStream fetched(const RunPlan& plan, const TrainedModel& model, std::span<float> values) {
  return [&, values](const ValueSink& sink) { for_each_fetched(plan, model, values, sink); };
}

// The anchors, and the model's own buffers if they are sound.
ValueStream shared_state_of(Training& training, const RunPlan& plan, const TrainedModel& model,
                            bool is_sound) {
  std::vector<Values> parts = training.state_to_offer();
  if (is_sound) {
    parts.resize(plan.fragments);
    parts.emplace_back(std::vector(model.statistics.begin(), model.statistics.end()));
  }
  return [parts](const ValueSink& sink) { std::ranges::for_each(parts, sink); };
}

}  // namespace

CheckpointSource checkpoint_of(AutoTraining& training, const TrainedModel& model,
                               const RunPlan& plan) {
  training.exchange_all();
  const bool is_sound = training.has_sound_model();
  CheckpointSource source = empty_checkpoint(training.training());
  source.has_failed = model.has_failed;
  source.head.local_steps = training.local_steps();
  source.head.notes.emplace_back(position_note, std::to_string(training.training().position()));
  const ValueStream own_state = [&](const ValueSink& sink) {
    for_each_fetched(plan, model, model.parameters, sink);
    sink(model.statistics);
  };
  const ValueStream shared_state = shared_state_of(training.training(), plan, model, is_sound);
  // From the shared state, a peer that returns soon needs only the results that it has missed.
  const bool has_both = is_sound && training.shares_its_state();
  add_section(source, state_section, is_sound && !has_both ? own_state : shared_state);
  if (has_both) {
    source.head.notes.emplace_back(period_samples_note, std::to_string(training.latest_batch()));
    add_section(source, local_section, fetched(plan, model, model.parameters));
  }
  if (!model.attachments.empty()) {
    add_section(source, attachments_section, stream_of(model.attachments));
  }
  if (!is_sound || model.optimizer_state.empty()) return source;
  add_section(source, optimizer_section, fetched(plan, model, model.optimizer_state));
  return source;
}

void load_optimizer_state(const Checkpoint& checkpoint, const TrainedModel& model) {
  const Checkpoint::Section* const saved = checkpoint.find(optimizer_section);
  if (saved == nullptr || saved->values.size() != model.optimizer_state.size()) return;
  if (!all_finite(saved->values)) return;
  std::span<const float> left = saved->values;
  for_each_fetched(checkpoint.plan, model, model.optimizer_state, [&](std::span<float> part) {
    std::ranges::copy(left.first(part.size()), part.begin());
    left = left.subspan(part.size());
    if (model.fetches_ranges) model.store(part);
  });
  if (!model.fetches_ranges) model.store(model.optimizer_state);
}

}  // namespace moshpit
