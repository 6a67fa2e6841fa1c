// A vector in int1 as a GPU takes and gives it: a matrix with a row of 128 values for each block.
// Pure.
//
// A short block needs no kernel of its own. Filled up with zeros, its transform repeats along the
// row, and the transform of repeated bits is the short block followed by zeros.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "codec/packing.hpp"

namespace moshpit {

// One bit for each value, from the lowest bit of the first byte on.
using RowBits = std::array<std::byte, Rotation::block / 8>;

// Which signs of Rotation(seed) are negative.
RowBits flips_of(std::uint32_t seed);

struct MagnifiedInRows {
  std::vector<std::int64_t> places;  // ascending, in the matrix
  std::vector<float> factors;
};
// The magnified values of each chunk of a vector.
using MagnifiedByChunk = std::vector<std::vector<Magnified>>;
MagnifiedInRows magnified_in_rows(std::span<const ChunkShape> shapes,
                                  const MagnifiedByChunk& magnified);

// A row is its scale, times its chunk's flips, times the Hadamard transform of its signs. Then its
// magnified values are divided by their factors.
struct RowsToUnpack {
  std::vector<RowBits> flips;  // of each chunk
  std::vector<float> scales;
  std::vector<RowBits> negative;
  std::vector<std::int64_t> masked;  // ascending rows that have zeros, as all short ones do
  std::vector<RowBits> zeros;        // of those
  MagnifiedInRows magnified;
};
bool is_int1(const Packed& packed);
// Of factor * packed. Empty chunks are zeros. Requires: is_int1().
RowsToUnpack rows_to_unpack(std::span<const ChunkShape> shapes, const Packed& packed, float factor);

// Of the Hadamard transform of each magnified and flipped row.
struct TransformedRows {
  std::span<const float> magnitudes;  // their finite sum
  ByteView negative;                  // the RowBits of each row
  ByteView zeros;                     // likewise, before the transform
};
// Chunk i has had the flips of seed + i.
Packed packed_from(std::span<const ChunkShape> shapes, const TransformedRows& rows,
                   std::uint32_t seed, const MagnifiedByChunk& magnified);

}  // namespace moshpit
