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
  const ValueStream shared_state =
      [parts = training.training().state_to_offer()](const ValueSink& sink) {
        for (const Values& part : parts) sink(part);
      };
  add_section(source, state_section, is_sound ? own_state : shared_state);
  if (!model.attachments.empty()) {
    add_section(source, attachments_section, stream_of(model.attachments));
  }
  if (!is_sound || model.optimizer_state.empty()) return source;
  add_section(source, optimizer_section, [&](const ValueSink& sink) {
    for_each_fetched(plan, model, model.optimizer_state, sink);
  });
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
