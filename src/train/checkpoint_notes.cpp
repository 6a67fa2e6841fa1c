#include "train/checkpoint_notes.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <iterator>
#include <string>
#include <utility>

#include "codec/finite.hpp"
#include "train/attachments.hpp"

namespace moshpit {
namespace {

constexpr const char* period_steps_note = "period_steps";

}  // namespace

double noted_amount(const Checkpoint& checkpoint, std::string_view name) {
  double amount = 0;
  for (const auto& [noted, text] : checkpoint.notes) {
    if (noted != name) continue;
    std::from_chars(text.data(), std::next(text.data(), std::ssize(text)), amount);
  }
  return amount > 0 && std::isfinite(amount) ? amount : 0;
}

std::uint64_t position_in(const Checkpoint& checkpoint) {
  constexpr double largest = 0x1p53;
  return static_cast<std::uint64_t>(std::min(noted_amount(checkpoint, position_note), largest));
}

CheckpointSource empty_checkpoint(const Training& training) {
  CheckpointSource source;
  source.head.notes.emplace_back(work_note, fmt::format("{}", training.work()));
  source.head.notes.emplace_back(parameters_note, std::to_string(training.parameters()));
  return source;
}

void add_section(CheckpointSource& source, const char* name, ValueStream values) {
  source.head.sections.push_back({name, {}});
  source.streams.push_back(std::move(values));
}

CheckpointSource checkpoint_of(Training& training, std::span<const float> attachments) {
  CheckpointSource source = empty_checkpoint(training);
  auto& notes = source.head.notes;
  source.has_failed = [&] { return training.has_failed(); };
  source.head.local_steps = training.local_steps();
  add_section(source, state_section, [&](const ValueSink& sink) { training.read_state(sink); });
  if (!attachments.empty()) add_section(source, attachments_section, stream_of(attachments));
  const PartialPeriod period = training.partial_period();
  if (period.steps == 0 && period.samples == 0) return source;
  notes.emplace_back(period_steps_note, std::to_string(period.steps));
  if (period.samples == 0) return source;
  notes.emplace_back(period_samples_note, fmt::format("{}", period.samples));
  add_section(source, local_section,
              [&](const ValueSink& sink) { training.read_parameters(sink); });
  return source;
}

void add_missing_notes(Checkpoint& checkpoint, const decltype(Checkpoint::notes)& notes) {
  for (const auto& note : notes) {
    const auto has_its_name = [&](const auto& other) { return other.first == note.first; };
    if (std::ranges::none_of(checkpoint.notes, has_its_name)) checkpoint.notes.push_back(note);
  }
}

PartialPeriod partial_period_in(const Checkpoint& checkpoint) {
  const Checkpoint::Section* const local = checkpoint.find(local_section);
  if (local != nullptr && !all_finite(local->values)) return {};
  const double steps = std::min(noted_amount(checkpoint, period_steps_note),
                                static_cast<double>(checkpoint.plan.period));
  return {static_cast<std::uint64_t>(steps), noted_amount(checkpoint, period_samples_note)};
}

std::span<const float> local_parameters_in(const Checkpoint& checkpoint) {
  const Checkpoint::Section* const local = checkpoint.find(local_section);
  if (local == nullptr || !all_finite(local->values)) return {};
  return local->values;
}

}  // namespace moshpit
