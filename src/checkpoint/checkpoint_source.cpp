#include "checkpoint/checkpoint_source.hpp"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <span>

#include "base/hash.hpp"
#include "base/running_sha256.hpp"
#include "codec/finite.hpp"

namespace moshpit {
namespace {

std::uint64_t extended_checksum(std::uint64_t so_far, std::span<const float> piece) {
  return std::rotl(so_far, 1) ^ checksum(std::as_bytes(piece));
}

}  // namespace

CheckpointSource source_of(const Checkpoint& checkpoint) {
  CheckpointSource source;
  source.head = {checkpoint.plan, checkpoint.run, checkpoint.step, checkpoint.local_steps, {},
                 checkpoint.notes};
  for (const Checkpoint::Section& section : checkpoint.sections) {
    source.head.sections.push_back({section.name, {}});
    source.streams.push_back(stream_of(section.values));
  }
  return source;
}

Checkpoint collected(const CheckpointSource& source) {
  Checkpoint checkpoint = source.head;
  const RunPlan& plan = checkpoint.plan;
  for (std::size_t i = 0; i < checkpoint.sections.size(); ++i) {
    Checkpoint::Section& section = checkpoint.sections[i];
    const bool is_state = section.name == state_section;
    section.values = collected(source.streams[i], is_state ? plan.elements : 0);
  }
  return checkpoint;
}

CheckpointScan scan(const CheckpointSource& source) {
  CheckpointScan found;
  found.header.checkpoint = source.head;
  found.measures = measures_of(source.head, 0);
  const Checkpoint::Section* const state = source.head.find(state_section);
  SizeOfState size(parameters_in(source.head));
  for (std::size_t i = 0; i < source.streams.size(); ++i) {
    RunningSha256 digest;
    std::uint64_t elements = 0;
    source.streams[i]([&](std::span<const float> piece) {
      digest.add(std::as_bytes(piece));
      elements += piece.size();
      found.checksum = extended_checksum(found.checksum, piece);
      if (&source.head.sections[i] != state) return;
      found.is_finite = found.is_finite && all_finite(piece);
      size.add(piece);
    });
    found.header.sections.push_back({elements, digest.finish()});
  }
  if (state != nullptr) found.measures.size = size.value();
  return found;
}

Result<void> write_values(const CheckpointSource& source, const CheckpointScan& scanned,
                          FileSystem::Writer& writer) {
  Result<void> written;
  std::uint64_t seen = 0;
  for (const ValueStream& stream : source.streams) {
    stream([&](std::span<const float> piece) {
      if (written) written = writer.write(std::as_bytes(piece));
      seen = extended_checksum(seen, piece);
    });
  }
  if (seen == scanned.checksum && !source.has_failed()) return written;
  return Error(ErrorCode::cancelled,
               "The checkpoint was not saved, because the model changed or could not be read "
               "during the save: do not change it from another thread. Earlier checkpoints are "
               "kept.");
}

}  // namespace moshpit
