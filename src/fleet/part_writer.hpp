// PartWriter: puts the chunks for the same receivers into few messages. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "fleet/step_values.hpp"

namespace moshpit {

class PartWriter {
 public:
  // `head`: the step, call and kind. `limit`: the bytes after which a part is full.
  PartWriter(Letters& out, std::vector<PeerId> to, StepPart head, std::size_t limit)
      : out_(out), to_(std::move(to)), head_(std::move(head)), limit_(limit) {}

  void add(std::uint32_t chunk, const ChunkTerm& term) {
    if (to_.empty()) return;
    if (!fits(term)) {
      head_.codec = term.values.codec;
      head_.weight = term.weight;
      head_.contributors = term.contributors;
      open_ = out_.size();
      out_.push_back({to_, head_});
      bytes_ = 0;
    }
    latest().chunks.push_back({chunk, term.values.bytes});
    bytes_ += term.values.bytes.view().size();
  }

  // Requires: a chunk was added.
  StepPart& latest() { return std::get<StepPart>(out_[*open_].message); }

 private:
  bool fits(const ChunkTerm& term) const {
    return open_ && term.weight == head_.weight && term.contributors == head_.contributors &&
           (term.values.bytes.empty() || (bytes_ < limit_ && term.values.codec == head_.codec));
  }

  Letters& out_;
  std::vector<PeerId> to_;
  StepPart head_;
  std::size_t limit_;
  std::optional<std::size_t> open_;  // the letter that takes further chunks
  std::size_t bytes_ = 0;
};

}  // namespace moshpit
