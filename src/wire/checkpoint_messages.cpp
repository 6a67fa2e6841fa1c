#include "wire/checkpoint_messages.hpp"

#include <utility>

#include "checkpoint.pb.h"
#include "wire/common.hpp"
#include "wire/train_messages.hpp"

namespace moshpit {
namespace {

bool within_limits(const wire::CheckpointHeader& message) {
  const auto limit = static_cast<int>(checkpoint_parts_limit);
  if (message.sections_size() > limit || message.notes_size() > limit) return false;
  for (const auto& section : message.sections()) {
    if (section.name().size() > checkpoint_text_limit) return false;
  }
  for (const auto& note : message.notes()) {
    if (note.name().size() > checkpoint_text_limit) return false;
    if (note.value().size() > checkpoint_text_limit) return false;
  }
  return true;
}

void put_sample(const Trend::Sample& sample, wire::CheckpointSample& message) {
  message.set_step(sample.step);
  message.set_value(sample.value);
}

void put_trend(const Trend& trend, wire::CheckpointTrend& message) {
  message.set_health(static_cast<std::uint32_t>(trend.health));
  put_sample(trend.latest, *message.mutable_latest());
  if (trend.last_good) put_sample(*trend.last_good, *message.mutable_last_good());
  if (trend.best) message.set_best(*trend.best);
  message.set_suspect_for(trend.suspect_for);
}

std::optional<Trend> trend_from(const wire::CheckpointTrend& message) {
  if (message.health() > static_cast<std::uint32_t>(Health::diverged)) return std::nullopt;
  Trend trend;
  trend.health = static_cast<Health>(message.health());
  trend.latest = {message.latest().step(), message.latest().value()};
  if (message.has_last_good()) {
    trend.last_good = Trend::Sample{message.last_good().step(), message.last_good().value()};
  }
  if (message.has_best()) trend.best = message.best();
  trend.suspect_for = message.suspect_for();
  return trend;
}

}  // namespace

Bytes encode(const CheckpointHeader& header) {
  const Checkpoint& checkpoint = header.checkpoint;
  wire::CheckpointHeader message;
  message.set_plan(std::string(as_text(encode(PlanAnswer{checkpoint.plan, checkpoint.step, {}}))));
  message.set_run(to_wire(checkpoint.run));
  message.set_step(checkpoint.step);
  message.set_local_steps(checkpoint.local_steps);
  for (std::size_t i = 0; i < header.sections.size(); ++i) {
    wire::CheckpointSection& section = *message.add_sections();
    section.set_name(checkpoint.sections[i].name);
    section.set_elements(header.sections[i].elements);
    section.set_digest(to_wire(header.sections[i].digest));
  }
  for (const auto& [name, value] : checkpoint.notes) {
    wire::CheckpointNote& note = *message.add_notes();
    note.set_name(name);
    note.set_value(value);
  }
  if (header.health) {
    put_trend(header.health->size, *message.mutable_size());
    put_trend(header.health->loss, *message.mutable_loss());
  }
  return serialise(message);
}

// Concatenated messages are merged, and a short field takes two bytes beside its content.
Bytes encode_padded(const CheckpointHeader& header) {
  constexpr std::size_t room_for_health = 160;
  constexpr std::size_t longest_piece = 100;
  const std::vector<CheckpointHeader::Section> longest(header.checkpoint.sections.size(),
                                                       {~std::uint64_t{0}, {}});
  const std::size_t size =
      encode(CheckpointHeader{header.checkpoint, longest, {}}).size() + room_for_health;
  Bytes bytes = encode(header);
  while (bytes.size() < size) {
    const std::size_t left = size - bytes.size() - 2;
    wire::CheckpointHeader filler;
    filler.set_padding(std::string(left > longest_piece ? longest_piece / 2 : left, ' '));
    append(bytes, serialise(filler));
  }
  return bytes;
}

std::optional<CheckpointHeader> decode_checkpoint_header(ByteView bytes) {
  wire::CheckpointHeader message;
  if (!parse_long(message, bytes) || !within_limits(message)) return std::nullopt;
  const auto plan = decode_plan_answer(as_bytes(message.plan()));
  const auto run = id_from_wire<RunId>(message.run());
  if (!plan || !run) return std::nullopt;
  CheckpointHeader header;
  header.checkpoint.plan = plan->plan;
  header.checkpoint.run = *run;
  header.checkpoint.step = message.step();
  header.checkpoint.local_steps = message.local_steps();
  for (const wire::CheckpointSection& section : message.sections()) {
    const auto digest = digest_from_wire(section.digest());
    if (!digest) return std::nullopt;
    header.checkpoint.sections.push_back({section.name(), {}});
    header.sections.push_back({section.elements(), *digest});
  }
  for (const wire::CheckpointNote& note : message.notes()) {
    header.checkpoint.notes.emplace_back(note.name(), note.value());
  }
  const auto size = trend_from(message.size());
  const auto loss = trend_from(message.loss());
  if (!size || !loss) return std::nullopt;
  if (message.has_size()) header.health = HealthRecord{*size, *loss};
  return header;
}

}  // namespace moshpit
