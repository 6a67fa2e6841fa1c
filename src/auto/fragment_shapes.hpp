// FragmentShapes: where the fragments of an auto run lie in the parameters, and their chunks. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/fragments.hpp"
#include "base/tensor_starts.hpp"
#include "codec/packing.hpp"

namespace moshpit {

class FragmentShapes {
 public:
  explicit FragmentShapes(const RunPlan& plan) : tensor_starts_(tensor_starts_of_changes(plan)) {
    for (std::uint32_t i = 0; i < plan.fragments; ++i) {
      ranges_.push_back(share_of(plan, plan.changes, i));
      chunks_.push_back(chunk_shapes(ranges_.back().size(), tensor_starts_[i]));
    }
  }
  // The chunks refer to this object.
  FragmentShapes(const FragmentShapes&) = delete;
  FragmentShapes& operator=(const FragmentShapes&) = delete;

  std::uint32_t count() const { return static_cast<std::uint32_t>(ranges_.size()); }
  Range range(std::uint32_t fragment) const { return ranges_[fragment]; }
  std::span<const ChunkShape> chunks(std::uint32_t fragment) const { return chunks_[fragment]; }

 private:
  std::vector<std::vector<std::size_t>> tensor_starts_;
  std::vector<Range> ranges_;
  std::vector<std::vector<ChunkShape>> chunks_;
};

// Ranges of chunks that one thread takes at a time. A small fragment is one batch, and each batch
// of a larger one begins at a multiple of 1,024 values.
inline std::vector<Range> batches_of(std::span<const ChunkShape> chunks) {
  constexpr std::size_t size = 64;
  std::vector<Range> batches;
  for (std::size_t first = 0; first < chunks.size(); first += size) {
    batches.push_back({first, std::min(first + size, chunks.size())});
  }
  return batches;
}

}  // namespace moshpit
