#include "checkpoint/checkpoint_source.hpp"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <numeric>
#include <span>

#include "base/running_sha256.hpp"
#include "base/spill_file.hpp"
#include "codec/finite.hpp"

namespace moshpit {
namespace {

constexpr std::size_t values_at_once = std::size_t{1} << 20;

void in_pieces(const ValueStream& stream, const ValueSink& sink) {
  stream([&](std::span<const float> values) {
    for (std::size_t at = 0; at < values.size(); at += values_at_once) {
      sink(values.subspan(at, std::min(values_at_once, values.size() - at)));
    }
  });
}

ValueStream stream_of_copy(Values copy) {
  return [values = std::move(copy)](const ValueSink& sink) {
    for (std::size_t at = 0; at < values.size(); at += values_at_once) {
      const Values piece = values.part(at, std::min(values_at_once, values.size() - at));
      sink(piece);
      SpillFile::unmap(piece);
    }
  };
}

ValueStream stream_of_section(const Checkpoint& checkpoint, const Checkpoint::Section& section) {
  const auto in_file = checkpoint.spilled.find(section.name);
  return in_file == checkpoint.spilled.end() ? stream_of(section.values)
                                             : stream_of_copy(in_file->second);
}

}  // namespace

void add_state_in_parts(CheckpointSource& source, std::vector<Values> parts, std::size_t next) {
  const auto held = std::make_shared<std::vector<Values>>(std::move(parts));
  std::size_t size = 0;
  for (const Values& part : *held) size += part.size();
  source.head.sections.push_back({state_section, {}});
  source.sizes.push_back(size);
  source.streams.emplace_back([held](const ValueSink& sink) {
    for (const Values& part : *held) stream_of_copy(part)(sink);
  });
  source.stage_state = [held, next, size] {
    for (std::size_t i = 0; i < held->size() && size >= SpillFile::smallest_state; ++i) {
      Values& part = (*held)[(next + i) % held->size()];
      if (!part.empty()) part = SpillFile::write(part.size(), stream_of(part)).value_or(part);
    }
  };
}

CheckpointSource source_of(const Checkpoint& checkpoint) {
  CheckpointSource source;
  source.head = {checkpoint.plan, checkpoint.run, checkpoint.step, checkpoint.local_steps, {},
                 checkpoint.notes};
  for (const Checkpoint::Section& section : checkpoint.sections) {
    source.head.sections.push_back({section.name, {}});
    source.streams.push_back(stream_of_section(checkpoint, section));
    const bool is_spilled = checkpoint.spilled.contains(section.name);
    source.sizes.push_back(is_spilled ? checkpoint.values_of(section.name).size()
                                      : section.values.size());
  }
  return source;
}

bool is_finite(const Checkpoint& checkpoint, const std::string& name) {
  bool finite = true;
  if (const Checkpoint::Section* const section = checkpoint.find(name)) {
    stream_of_section(checkpoint, *section)(
        [&](std::span<const float> piece) { finite = finite && all_finite(piece); });
  }
  return finite;
}

void unmap_spilled(const Checkpoint& checkpoint) {
  for (const auto& [name, values] : checkpoint.spilled) SpillFile::unmap(values);
}

Checkpoint collected(const CheckpointSource& source) {
  Checkpoint checkpoint = source.head;
  for (std::size_t i = 0; i < checkpoint.sections.size(); ++i) {
    checkpoint.sections[i].values = collected(source.streams[i], source.sizes[i]);
  }
  return checkpoint;
}

CheckpointSource staged(const CheckpointSource& source) {
  CheckpointSource copy{source.head, {}, source.sizes};
  for (std::size_t i = 0; i < source.streams.size(); ++i) {
    const bool stages_itself = source.stage_state && source.head.sections[i].name == state_section;
    if (stages_itself) source.stage_state();
    const ValueStream& stream = source.streams[i];
    copy.streams.push_back(
        stages_itself ? stream : stream_of_copy(SpillFile::copy(source.sizes[i], stream)));
  }
  copy.has_failed = [failed = source.has_failed()] { return failed; };
  return copy;
}

CheckpointScan scan(const CheckpointSource& source, const ValueSink& sink) {
  CheckpointScan found;
  found.header.checkpoint = source.head;
  found.measures = measures_of(source.head, 0);
  const Checkpoint::Section* const state = source.head.find(state_section);
  std::vector<float> own;  // so that the digest fits the file even if another thread writes
  std::size_t until_half = std::reduce(source.sizes.begin(), source.sizes.end()) / 2;
  SizeOfState size(parameters_in(source.head));
  for (std::size_t i = 0; i < source.streams.size(); ++i) {
    RunningSha256 digest;
    std::uint64_t elements = 0;
    in_pieces(source.streams[i], [&](std::span<const float> values) {
      found.is_cut_short = found.is_cut_short || (until_half > 0 && source.is_superseded());
      if (found.is_cut_short) return;
      until_half -= std::min(until_half, values.size());
      own.assign(values.begin(), values.end());
      const std::span<const float> piece = own;
      digest.add(std::as_bytes(piece));
      elements += piece.size();
      sink(piece);
      if (&source.head.sections[i] != state) return;
      found.is_finite = found.is_finite && all_finite(piece);
      size.add(piece);
    });
    found.header.sections.push_back({elements, digest.finish()});
  }
  if (state != nullptr) found.measures.size = size.value();
  return found;
}

}  // namespace moshpit
