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
  bool keeps_older = false;                                    // likewise
  // Set if the section "state" is made of shared values. It is called instead of copying them.
  std::function<void()> stage_state{};
};

// Adds the section "state". Averaging goes on replacing its parts, beginning with `next`. When they
// are staged, they go to files in that order, so that few are in memory beside their successors.
void add_state_in_parts(CheckpointSource& source, std::vector<Values> parts, std::size_t next);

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
CheckpointSource staged(const CheckpointSource& source);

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
