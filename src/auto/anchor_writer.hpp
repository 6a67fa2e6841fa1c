// AnchorWriter: writes the sum of an anchor and a mean, and sketches it on the way. One thread.
#pragma once

#include <array>
#include <span>

#include "base/norms.hpp"
#include "codec/packing.hpp"

namespace moshpit {

class AnchorWriter {
 public:
  // `sums` gets Sketcher::sums_of() each block. The arguments outlive it.
  AnchorWriter(std::span<const float> anchor, std::span<float> out, const Sketcher& sketcher,
               std::span<Sketch> sums)
      : anchor_(anchor), out_(out), sketcher_(sketcher), sums_(sums) {}

  // Requires: the chunks of one of batches_of(), in their order.
  void add(const ChunkShape& shape, const PackedChunk& mean);

 private:
  void write_block(std::size_t first);

  alignas(64) std::array<float, Sketcher::block_size + Stretch::longest> pending_{};
  std::size_t count_ = 0;  // of those
  std::span<const float> anchor_;
  std::span<float> out_;
  const Sketcher& sketcher_;
  std::span<Sketch> sums_;
};

}  // namespace moshpit
