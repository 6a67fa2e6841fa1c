// CheckpointSource: a checkpoint whose values are streamed, so that saving it needs no copy.
// One thread: that of the streams.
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
  std::vector<std::size_t> sizes;    // likewise
  // Whether a stream has given values that are not the model's.
  std::function<bool()> has_failed = [] { return false; };
  std::function<bool()> is_superseded = [] { return false; };  // as in CheckpointExtras
};

// Requires: the checkpoint outlives the source.
CheckpointSource source_of(const Checkpoint& checkpoint);
// A missing section is finite.
bool is_finite(const Checkpoint& checkpoint, const std::string& name);
// What has been read of spilled sections counts as this process's memory until then.
void unmap_spilled(const Checkpoint& checkpoint);
// A whole copy.
Checkpoint collected(const CheckpointSource& source);
// A copy that depends on nothing else, and that any thread may read. Large sections lie in
// temporary files.
CheckpointSource staged(CheckpointSource source);

// What one pass over the streams has found.
struct CheckpointScan {
  CheckpointHeader header;  // without the health
  Measures measures;
  bool is_finite = true;      // the section "state"
  bool is_cut_short = false;  // because the source was superseded
};

// It also gives all values to `sink`, in pieces that are still in the cache.
CheckpointScan scan(
    const CheckpointSource& source, const ValueSink& sink = [](auto) {});

}  // namespace moshpit
