// Stretch: a part of one tensor in a packed chunk that is rotated and encoded at once, and so stays
// in the first-level cache. Blocks begin at each stretch. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <vector>

#include "codec/by_tensor.hpp"
#include "codec/rotation.hpp"

namespace moshpit {

// Where a chunk lies among the tensors, and its length.
struct ChunkShape {
  ChunkTensors tensors;
  std::size_t elements = 0;
};

struct Stretch {
  static constexpr std::size_t longest = codec_block;

  std::size_t first = 0;  // in the chunk
  std::size_t size = 0;
  std::size_t first_block = 0;

  std::size_t padded() const { return size == longest ? size : Rotation::padded(size); }
  std::size_t blocks() const { return (size + Rotation::block - 1) / Rotation::block; }
  std::size_t size_of_block(std::size_t i) const {
    return std::min(Rotation::block, size - i * Rotation::block);
  }
  // An empty chunk has empty stretches.
  template <class Float>
  std::span<Float> of(std::span<Float> chunk) const {
    return chunk.empty() ? chunk : chunk.subspan(first, size);
  }
};
struct alignas(64) StretchValues : std::array<float, Stretch::longest> {};

inline std::vector<Stretch> stretches_of(const ChunkShape& shape) {
  const auto& [starts, offset] = shape.tensors;
  std::vector<Stretch> all;
  all.reserve(shape.elements / Stretch::longest + 1);
  auto next = std::ranges::upper_bound(starts, offset);
  std::size_t block = 0;
  for (std::size_t first = 0; first < shape.elements;) {
    while (next != starts.end() && *next <= offset + first) ++next;
    const std::size_t end = next == starts.end() ? shape.elements : *next - offset;
    Stretch& one = all.emplace_back();  // in place: a copy would wait for the stores to its fields
    one.first = first;
    one.size = std::min({end, shape.elements, first + Stretch::longest}) - first;
    one.first_block = block;
    first += one.size;
    block += one.blocks();
  }
  return all;
}

}  // namespace moshpit
