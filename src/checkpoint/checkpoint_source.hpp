// CheckpointSource: a checkpoint whose values are streamed, so that saving it needs no copy.
// A file's header has the digests of its sections, so the streams are read twice: by scan(), and
// while the file is written. One thread: that of the streams.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/value_stream.hpp"
#include "checkpoint/divergence.hpp"
#include "checkpoint/file_system.hpp"
#include "moshpit/checkpoint.hpp"
#include "wire/checkpoint_messages.hpp"

namespace moshpit {

struct CheckpointSource {
  Checkpoint head;                   // its sections have names, and no values
  std::vector<ValueStream> streams;  // one for each section
  // Whether a stream has given values that are not the model's.
  std::function<bool()> has_failed = [] { return false; };
};

// Requires: the checkpoint outlives the source.
CheckpointSource source_of(const Checkpoint& checkpoint);
// A whole copy.
Checkpoint collected(const CheckpointSource& source);

// What one pass over the streams has found.
struct CheckpointScan {
  CheckpointHeader header;  // without the health
  Measures measures;
  bool is_finite = true;       // the section "state"
  std::uint64_t checksum = 0;  // of all pieces
};

CheckpointScan scan(const CheckpointSource& source);

// ErrorCode::cancelled if the values are not those that were scanned, or not the model's.
Result<void> write_values(const CheckpointSource& source, const CheckpointScan& scanned,
                          FileSystem::Writer& writer);

}  // namespace moshpit
