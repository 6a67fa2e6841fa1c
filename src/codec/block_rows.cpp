#include "codec/block_rows.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "codec/few_bits.hpp"
#include "codec/zero_masks.hpp"

namespace moshpit {
namespace {

constexpr std::size_t row_scale_size = sizeof(std::uint16_t);

std::vector<std::size_t> row_sizes_of(const ChunkShape& shape) {
  const std::vector<Stretch> stretches = stretches_of(shape);
  std::vector<std::size_t> sizes(stretches.back().first_block + stretches.back().blocks(),
                                 Rotation::block);
  for (const Stretch& one : stretches) {
    sizes[one.first_block + one.blocks() - 1] = one.size_of_block(one.blocks() - 1);
  }
  return sizes;
}

std::size_t padded_row(std::size_t size) {
  return size == Rotation::block ? size : Rotation::padded(size);
}

RowBits row_of(ByteView rows, std::size_t row) {
  RowBits bits;
  std::memcpy(bits.data(), &rows[row * sizeof(bits)], sizeof(bits));
  return bits;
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

// Returns the chunk's magnified values.
std::vector<Magnified> append_rows(const ChunkShape& shape, ByteView chunk, float factor,
                                   RowsToUnpack& rows) {
  const std::vector<std::size_t> sizes = row_sizes_of(shape);
  const std::size_t first_row = rows.scales.size();
  rows.flips.push_back(flips_of(read_little_endian<std::uint32_t>(chunk)));
  chunk = chunk.subspan(sizeof(std::uint32_t));
  rows.scales.resize(first_row + sizes.size());
  rows.negative.resize(first_row + sizes.size());
  const std::span scales = std::span(rows.scales).subspan(first_row);
  const std::span negative = std::span(rows.negative).subspan(first_row);
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    const std::size_t padded = padded_row(sizes[i]);
    const float share = static_cast<float>(padded) / Rotation::block;
    const float scale = share * load_few_bits_scale(chunk.data());
    scales[i] = Rotation::exact_scale(factor * scale);
    if (padded == Rotation::block) {
      std::memcpy(negative[i].data(), &chunk[row_scale_size], sizeof(RowBits));
    } else {
      negative[i] = repeated(chunk.subspan(row_scale_size, padded / 8));
    }
    chunk = chunk.subspan(row_scale_size + padded / 8);
  }
  auto magnified = take_magnified(chunk, shape.elements);
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    const bool has_mask = !chunk.empty() && read_little_endian<std::uint16_t>(chunk) == i;
    if (!has_mask && sizes[i] == Rotation::block) continue;
    const RowBits zeros = has_mask ? repeated(chunk.first(mask_size).last(mask_bytes)) : RowBits();
    if (has_mask) chunk = chunk.subspan(mask_size);
    rows.masked.push_back(static_cast<std::int64_t>(first_row + i));
    rows.zeros.push_back(with_padding_set(zeros, sizes[i], true));
  }
  return std::move(magnified).value_or(std::vector<Magnified>());
}

PackedChunk chunk_from(std::span<const std::size_t> sizes, const TransformedRows& rows,
                       std::size_t first_row, std::uint32_t seed,
                       std::span<const Magnified> magnified) {
  Bytes bytes;
  append_little_endian(bytes, seed);
  std::size_t end = bytes.size();
  bytes.resize(end + sizes.size() * (row_scale_size + sizeof(RowBits)));
  Bytes masks;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    const std::size_t padded = padded_row(sizes[i]);
    const float sum = rows.magnitudes[first_row + i];
    store_few_bits_scale(Codec::int1, sum / static_cast<float>(padded * Rotation::block),
                         &bytes[end]);
    std::ranges::copy(row_of(rows.negative, first_row + i), &bytes[end + row_scale_size]);
    end += row_scale_size + padded / 8;
    const RowBits zeros = with_padding_set(row_of(rows.zeros, first_row + i), sizes[i], false);
    if (sum == 0 || zeros == RowBits()) continue;
    append_little_endian(masks, static_cast<std::uint16_t>(i));
    append(masks, zeros);
  }
  bytes.resize(end);
  append_magnified(magnified, bytes);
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

MagnifiedInRows magnified_in_rows(std::span<const ChunkShape> shapes,
                                  const MagnifiedByChunk& magnified) {
  MagnifiedInRows rows;
  if (std::ranges::all_of(magnified, std::ranges::empty)) return rows;
  std::size_t row_start = 0;
  for (std::size_t i = 0; i < shapes.size(); ++i) {
    Magnifier magnifier(magnified[i]);
    for (const Stretch& one : stretches_of(shapes[i])) {
      magnifier.go_to(one);
      for (const auto& [place, factor] : magnifier.values()) {
        rows.places.push_back(static_cast<std::int64_t>(row_start + place));
        rows.factors.push_back(factor);
      }
      row_start += one.blocks() * Rotation::block;
    }
  }
  return rows;
}

bool is_int1(const Packed& packed) {
  return std::ranges::all_of(packed.chunks, [](const PackedChunk& chunk) {
    return chunk.bytes.empty() || chunk.codec == Codec::int1;
  });
}

RowsToUnpack rows_to_unpack(std::span<const ChunkShape> shapes, const Packed& packed,
                            float factor) {
  RowsToUnpack rows;
  const std::size_t usual_rows = packed.elements / Rotation::block + 2 * shapes.size();
  rows.scales.reserve(usual_rows);
  rows.negative.reserve(usual_rows);
  MagnifiedByChunk magnified;
  for (std::size_t i = 0; i < shapes.size(); ++i) {
    const PackedChunk chunk = packed.chunks[i].bytes.empty()
                                  ? packed_zeros(shapes.subspan(i, 1), Codec::int1).chunks[0]
                                  : packed.chunks[i];
    magnified.push_back(append_rows(shapes[i], chunk.bytes.view(), factor, rows));
  }
  rows.magnified = magnified_in_rows(shapes, magnified);
  return rows;
}

Packed packed_from(std::span<const ChunkShape> shapes, const TransformedRows& rows,
                   std::uint32_t seed, const MagnifiedByChunk& magnified) {
  Packed packed;
  std::size_t first_row = 0;
  for (const ChunkShape& shape : shapes) {
    const std::vector<std::size_t> sizes = row_sizes_of(shape);
    packed.elements += shape.elements;
    packed.chunks.push_back(
        chunk_from(sizes, rows, first_row, seed++, magnified[packed.chunks.size()]));
    first_row += sizes.size();
  }
  return packed;
}

}  // namespace moshpit
