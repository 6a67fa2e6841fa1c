#include "train/checkpoint_notes.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <iterator>
#include <string>
#include <utility>

#include "train/attachments.hpp"

namespace moshpit {
namespace {

constexpr const char* optimizer_section = "optimizer";

const char* section_of_local_work(const RunPlan& plan) {
  return makes_local_steps(plan) ? local_section : "gradients";
}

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

double noted_amount(const Checkpoint& checkpoint, std::string_view name) {
  double amount = 0;
  for (const auto& [noted, text] : checkpoint.notes) {
    if (noted != name) continue;
    std::from_chars(text.data(), std::next(text.data(), std::ssize(text)), amount);
  }
  return amount > 0 && std::isfinite(amount) ? amount : 0;
}

double work_in(const Checkpoint& checkpoint) {
  const double work = noted_amount(checkpoint, work_note);
  const double samples = noted_amount(checkpoint, samples_note);
  return samples > 0 ? std::min(work, samples) : work;
}

std::uint64_t position_in(const Checkpoint& checkpoint) {
  constexpr double largest = 0x1p53;
  return static_cast<std::uint64_t>(std::min(noted_amount(checkpoint, position_note), largest));
}

CheckpointSource empty_checkpoint(double work, std::size_t parameters) {
  CheckpointSource source;
  source.head.notes.emplace_back(work_note, fmt::format("{}", work));
  source.head.notes.emplace_back(parameters_note, std::to_string(parameters));
  return source;
}

void add_section(CheckpointSource& source, const std::string& name, std::size_t size,
                 ValueStream values) {
  source.sizes.push_back(size);
  source.head.sections.push_back({name, {}});
  source.streams.push_back(std::move(values));
}

ValueStream fetched(const RunPlan& plan, const TrainedModel& model, std::span<float> values) {
  return [&, values](const ValueSink& sink) { for_each_fetched(plan, model, values, sink); };
}

void add_optimizer_state(CheckpointSource& source, const RunPlan& plan, const TrainedModel& model) {
  const std::span<float> state = model.optimizer_state;
  if (!state.empty())
    add_section(source, optimizer_section, state.size(), fetched(plan, model, state));
}

void load_optimizer_state(const Checkpoint& checkpoint, const TrainedModel& model) {
  std::span<const float> left = checkpoint.values_of(optimizer_section);
  if (left.empty() || left.size() != model.optimizer_state.size()) return;
  if (!has_anchor(checkpoint.plan.mode) || !is_finite(checkpoint, optimizer_section)) return;
  for_each_fetched(checkpoint.plan, model, model.optimizer_state, [&](std::span<float> part) {
    std::ranges::copy(left.first(part.size()), part.begin());
    left = left.subspan(part.size());
    unmap_spilled(checkpoint);
    if (model.fetches_ranges) model.store(part);
  });
  if (!model.fetches_ranges) model.store(model.optimizer_state);
}

void load_state(const Checkpoint& checkpoint, SharedState& training) {
  training.load_state(checkpoint.values_of(state_section), checkpoint.step,
                      Training::Standing::level, work_in(checkpoint));
  unmap_spilled(checkpoint);
  training.reach(position_in(checkpoint));
  if (const double samples = noted_amount(checkpoint, samples_note); samples > 0)
    training.samples().restart(samples);
}

CheckpointSource checkpoint_of(Training& training, const TrainedModel& model, const RunPlan& plan) {
  const std::span<const float> attachments = Attachments(model).read();
  CheckpointSource source = empty_checkpoint(training.work(), training.parameters());
  auto& notes = source.head.notes;
  source.has_failed = [&] { return training.has_failed(); };
  source.head.local_steps = training.local_steps();
  add_section(source, state_section, plan.elements,
              [&](const ValueSink& sink) { training.read_state(sink); });
  if (!attachments.empty())
    add_section(source, attachments_section, attachments.size(), stream_of(attachments));
  if (has_anchor(plan.mode) && training.has_sound_work()) add_optimizer_state(source, plan, model);
  const PartialPeriod period = training.partial_period();
  if (period.steps == 0 && period.samples == 0) return source;
  notes.emplace_back(period_steps_note, std::to_string(period.steps));
  if (period.samples == 0) return source;
  notes.emplace_back(period_samples_note, fmt::format("{}", period.samples));
  add_section(source, section_of_local_work(plan), training.parameters(),
              [&](const ValueSink& sink) { training.read_local_work(sink); });
  return source;
}

void keep_only_weights(CheckpointSource& source) {
  const auto remove = [&source](const char* name) {
    auto& sections = source.head.sections;
    const auto at =
        std::ranges::find(sections, name, &Checkpoint::Section::name) - sections.begin();
    if (at == std::ssize(sections)) return;
    sections.erase(sections.begin() + at);
    source.streams.erase(source.streams.begin() + at);
    source.sizes.erase(source.sizes.begin() + at);
  };
  remove(optimizer_section);
  if (source.head.plan.mode != TrainingMode::automatic) return;
  remove(local_section);
  std::erase_if(source.head.notes,
                [](const auto& note) { return note.first == period_samples_note; });
}

void add_missing_notes(Checkpoint& checkpoint, const decltype(Checkpoint::notes)& notes) {
  for (const auto& note : notes) {
    const auto has_its_name = [&](const auto& other) { return other.first == note.first; };
    if (std::ranges::none_of(checkpoint.notes, has_its_name)) checkpoint.notes.push_back(note);
  }
}

PartialPeriod partial_period_in(const Checkpoint& checkpoint) {
  if (!is_finite(checkpoint, section_of_local_work(checkpoint.plan))) return {};
  const double steps = std::min(noted_amount(checkpoint, period_steps_note),
                                static_cast<double>(checkpoint.plan.period));
  return {static_cast<std::uint64_t>(steps), noted_amount(checkpoint, period_samples_note)};
}

std::span<const float> local_parameters_in(const Checkpoint& checkpoint) {
  const std::string local = section_of_local_work(checkpoint.plan);
  return is_finite(checkpoint, local) ? checkpoint.values_of(local) : std::span<const float>();
}

}  // namespace moshpit
