#include "auto/auto_checkpoint.hpp"

#include <string>
#include <utility>

#include "train/attachments.hpp"
#include "train/checkpoint_notes.hpp"

namespace moshpit {
namespace {

// The anchors, and the model's own buffers if they are sound.
std::vector<Values> anchors_and_buffers(AutoTraining& training, const RunPlan& plan,
                                        const TrainedModel& model, bool is_sound) {
  std::vector<Values> parts = training.state_to_offer();
  if (is_sound) {
    parts.resize(plan.fragments);
    parts.emplace_back(std::vector(model.statistics.begin(), model.statistics.end()));
  }
  return parts;
}

}  // namespace

CheckpointSource checkpoint_of(AutoTraining& training, const TrainedModel& model,
                               const RunPlan& plan) {
  const bool is_sound = training.check_model();
  CheckpointSource source = empty_checkpoint(training.work(), model.parameters.size());
  source.has_failed = model.has_failed;
  source.head.local_steps = training.local_steps();
  source.head.notes.emplace_back(position_note, std::to_string(training.position()));
  const ValueStream own_state = [&](const ValueSink& sink) {
    fetched(plan, model, model.parameters)(sink);
    sink(model.statistics);
  };
  // From the shared state, a peer that returns soon needs only the results that it has missed.
  const bool has_both = is_sound && training.shares_its_state();
  if (is_sound && !has_both) {
    add_section(source, state_section, plan.elements, own_state);
  } else {
    add_state_in_parts(source, anchors_and_buffers(training, plan, model, is_sound),
                       fragment_at(plan, training.steps_begun() + 1));
  }
  if (has_both) {
    source.head.notes.emplace_back(period_samples_note,
                                   std::to_string(training.timetable().latest_batch()));
    add_section(source, local_section, model.parameters.size(),
                fetched(plan, model, model.parameters));
  }
  if (!model.attachments.empty()) {
    add_section(source, attachments_section, model.attachments.size(),
                stream_of(model.attachments));
  }
  if (is_sound) add_optimizer_state(source, plan, model);
  return source;
}

}  // namespace moshpit
