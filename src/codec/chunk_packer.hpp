// ChunkPacker and ChunkUnpacker write and read a packed chunk (packing.hpp), a stretch at a time
// and in their order. A caller that does all its work on one stretch before the next computes while
// the processor fetches ahead. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/packed.hpp"
#include "codec/magnified.hpp"
#include "codec/stretches.hpp"

namespace moshpit {

inline constexpr std::size_t seed_size = sizeof(std::uint32_t);

std::size_t size_without_masks(std::span<const Stretch> stretches, Codec codec);

// What follows a chunk's values.
struct ChunkTail {
  std::vector<Magnified> magnified;
  ByteView masks;
};
// Requires: is_packed().
ChunkTail tail_of(std::span<const Stretch> stretches, Codec codec, ByteView chunk);

class ChunkPacker {
 public:
  // Requires: has_scales(codec), and a list as magnified_in_chunk() returns it.
  ChunkPacker(std::span<const Stretch> stretches, Codec codec, std::uint32_t seed,
              std::vector<Magnified> magnified = {});

  // False, and to no effect, if a value is not finite.
  bool add(const Stretch& stretch, std::span<const float> values) {
    return add(stretch, values, values.data());
  }
  // It also fetches the next stretch of a vector that the values were made of.
  bool add(const Stretch& stretch, std::span<const float> values, const float* source);
  // Scales the latest stretch up by as much as rounding has shortened it along these values.
  void lengthen(std::span<const float> values);
  // As ChunkUnpacker::next().
  void unpack_latest(double factor, std::span<const float> from, std::span<float> out) const;
  PackedChunk finish();

 private:
  double product_with_latest(std::span<const float> values) const;

  Rotation rotation_;
  Codec codec_;
  Bytes bytes_;
  Magnifier magnifier_;
  // Of the latest stretch.
  Stretch latest_;
  std::size_t begin_ = seed_size;
  std::size_t end_ = seed_size;
  std::size_t masks_ = 0;
};

class ChunkUnpacker {
 public:
  // Requires: is_packed(), and the bytes outlive it.
  ChunkUnpacker(std::span<const Stretch> stretches, const WeightedChunk& chunk);

  // out = from + weight * the stretch. `from` may be `out`, or empty for zeros.
  void next(const Stretch& stretch, std::span<const float> from, std::span<float> out);

 private:
  Rotation rotation_;
  WeightedChunk rest_;
  Magnifier magnifier_;
  ByteView masks_;
};

// An empty chunk is left out.
void add_term(std::vector<ChunkUnpacker>& terms, std::span<const Stretch> stretches,
              const PackedChunk& chunk, double weight);
// ChunkUnpacker::next() for any number of terms.
void unpack_sum(std::span<ChunkUnpacker> terms, const Stretch& stretch, std::span<const float> from,
                std::span<float> out);

}  // namespace moshpit
