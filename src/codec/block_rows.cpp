#include "codec/block_rows.hpp"

#include <algorithm>
#include <utility>

#include "codec/few_bits.hpp"
#include "codec/zero_masks.hpp"

namespace moshpit {
namespace {

constexpr std::size_t row_scale_size = sizeof(std::uint16_t);

std::vector<std::size_t> row_sizes_of(const ChunkShape& shape) {
  std::vector<std::size_t> sizes;
  sizes.reserve(shape.elements / Rotation::block + 1);
  for (const Stretch& one : stretches_of(shape)) {
    for (std::size_t i = 0; i < one.blocks(); ++i) sizes.push_back(one.size_of_block(i));
  }
  return sizes;
}

RowBits with_padding_set(RowBits bits, std::size_t size, bool is_set) {
  for (std::size_t i = size; i < Rotation::block; ++i) {
    const std::byte bit = std::byte{1} << i % 8;
    bits[i / 8] = is_set ? bits[i / 8] | bit : bits[i / 8] & ~bit;
  }
  return bits;
}

RowBits repeated(ByteView bytes) {
  RowBits bits{};
  for (std::size_t i = 0; i < bits.size(); i += bytes.size()) std::ranges::copy(bytes, &bits[i]);
  return bits;
}

void append_rows(std::span<const std::size_t> sizes, ByteView chunk, float factor,
                 RowsToUnpack& rows) {
  const std::size_t first_row = rows.scales.size();
  rows.flips.push_back(flips_of(read_little_endian<std::uint32_t>(chunk)));
  chunk = chunk.subspan(sizeof(std::uint32_t));
  for (const std::size_t size : sizes) {
    const std::size_t padded = Rotation::padded(size);
    const float share = static_cast<float>(padded) / Rotation::block;
    const float scale = share * load_few_bits_scale(chunk.data());
    rows.scales.push_back(Rotation::exact_scale(factor * scale));
    rows.negative.push_back(repeated(chunk.subspan(row_scale_size, padded / 8)));
    chunk = chunk.subspan(row_scale_size + padded / 8);
  }
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    const bool has_mask = !chunk.empty() && read_little_endian<std::uint16_t>(chunk) == i;
    if (!has_mask && sizes[i] == Rotation::block) continue;
    const RowBits zeros = has_mask ? repeated(chunk.first(mask_size).last(mask_bytes)) : RowBits();
    if (has_mask) chunk = chunk.subspan(mask_size);
    rows.masked.push_back(static_cast<std::int32_t>(first_row + i));
    rows.zeros.push_back(with_padding_set(zeros, sizes[i], true));
  }
}

PackedChunk chunk_from(std::span<const std::size_t> sizes, const TransformedRows& rows,
                       std::size_t first_row, std::uint32_t seed) {
  Bytes bytes;
  bytes.reserve(sizeof(seed) + sizes.size() * few_bits_size(Codec::int1, Rotation::block));
  append_little_endian(bytes, seed);
  Bytes masks;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    const std::size_t padded = Rotation::padded(sizes[i]);
    const float sum = rows.magnitudes[first_row + i];
    std::array<std::byte, row_scale_size + sizeof(RowBits)> block{};
    store_few_bits_scale(Codec::int1, sum / static_cast<float>(padded * Rotation::block), &block);
    std::ranges::copy(rows.negative[first_row + i], &block[row_scale_size]);
    append(bytes, std::span(block).first(row_scale_size + padded / 8));
    const RowBits zeros = with_padding_set(rows.zeros[first_row + i], sizes[i], false);
    if (sum == 0 || zeros == RowBits()) continue;
    append_little_endian(masks, static_cast<std::uint16_t>(i));
    append(masks, zeros);
  }
  append(bytes, masks);
  return {Codec::int1, SharedBytes(std::move(bytes))};
}

}  // namespace

RowBits flips_of(std::uint32_t seed) {
  const Rotation rotation(seed);
  RowBits bits{};
  for (std::size_t i = 0; i < Rotation::block; ++i) {
    bits[i / 8] |= static_cast<std::byte>(rotation.signs()[i] < 0) << i % 8;
  }
  return bits;
}

bool is_int1(const Packed& packed) {
  return std::ranges::all_of(packed.chunks, [](const PackedChunk& chunk) {
    return chunk.bytes.empty() || chunk.codec == Codec::int1;
  });
}

RowsToUnpack rows_to_unpack(std::span<const ChunkShape> shapes, const Packed& packed,
                            float factor) {
  RowsToUnpack rows;
  for (std::size_t i = 0; i < shapes.size(); ++i) {
    const PackedChunk chunk = packed.chunks[i].bytes.empty()
                                  ? packed_zeros(shapes.subspan(i, 1), Codec::int1).chunks[0]
                                  : packed.chunks[i];
    append_rows(row_sizes_of(shapes[i]), chunk.bytes.view(), factor, rows);
  }
  return rows;
}

Packed packed_from(std::span<const ChunkShape> shapes, const TransformedRows& rows,
                   std::uint32_t seed) {
  Packed packed;
  std::size_t first_row = 0;
  for (const ChunkShape& shape : shapes) {
    const std::vector<std::size_t> sizes = row_sizes_of(shape);
    packed.elements += shape.elements;
    packed.chunks.push_back(chunk_from(sizes, rows, first_row, seed++));
    first_row += sizes.size();
  }
  return packed;
}

}  // namespace moshpit
