#include "codec/block_rows.hpp"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>

#include "codec/few_bits.hpp"
#include "codec/look_ahead.hpp"
#include "codec/zero_masks.hpp"

namespace moshpit {
namespace {

constexpr std::size_t row_scale_size = sizeof(std::uint16_t);
constexpr std::size_t row_size = row_scale_size + sizeof(RowBits);

// A tensor's values in a chunk: whole rows, and then a short one unless `rest` is zero.
struct RowRun {
  std::size_t whole = 0;
  std::size_t rest = 0;
};

std::vector<RowRun> runs_of(const ChunkShape& shape) {
  const auto& [starts, offset] = shape.tensors;
  std::vector<RowRun> runs;
  auto next = std::ranges::upper_bound(starts, offset);
  for (std::size_t first = 0; first < shape.elements;) {
    const std::size_t end =
        next == starts.end() ? shape.elements : std::min(*next++ - offset, shape.elements);
    runs.push_back({(end - first) / Rotation::block, (end - first) % Rotation::block});
    first = end;
  }
  return runs;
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

// Removes them from the front of the chunk.
void append_run(RowRun run, ByteView& chunk, float factor, RowsToUnpack& rows) {
  const std::size_t first = rows.scales.size();
  rows.scales.resize(first + run.whole);
  rows.negative.resize(first + run.whole);
  const std::byte* const from = chunk.data();
  float* const scales = rows.scales.data() + first;
  RowBits* const negative = rows.negative.data() + first;
  for (std::size_t i = 0; i < run.whole; ++i) {
    look_ahead(from + i * row_size);
    look_ahead(negative + i, run.whole * sizeof(RowBits));  // where the next run will be written
    scales[i] = Rotation::exact_scale(factor * load_few_bits_scale(from + i * row_size));
    std::memcpy(negative + i, from + i * row_size + row_scale_size, sizeof(RowBits));
  }
  chunk = chunk.subspan(run.whole * row_size);
  if (run.rest == 0) return;
  const std::size_t padded = Rotation::padded(run.rest);
  const float share = static_cast<float>(padded) / Rotation::block;
  rows.scales.push_back(
      Rotation::exact_scale(factor * (share * load_few_bits_scale(chunk.data()))));
  rows.negative.push_back(repeated(chunk.subspan(row_scale_size, padded / 8)));
  chunk = chunk.subspan(row_scale_size + padded / 8);
}

// Those of the chunk, and one for each short row.
void append_masked(std::span<const RowRun> runs, ByteView masks, std::size_t first_row,
                   RowsToUnpack& rows) {
  const auto next_masked = [&masks] {
    return masks.empty() ? SIZE_MAX : std::size_t{read_little_endian<std::uint16_t>(masks)};
  };
  const auto append_row = [&](std::size_t row, std::size_t size) {
    RowBits zeros{};
    if (next_masked() == row) {
      zeros = repeated(masks.first(mask_size).last(mask_bytes));
      masks = masks.subspan(mask_size);
    }
    rows.masked.push_back(static_cast<std::int64_t>(first_row + row));
    rows.zeros.push_back(with_padding_set(zeros, size, true));
  };
  std::size_t end = 0;
  for (const auto& [whole, rest] : runs) {
    end += whole;
    while (next_masked() < end) append_row(next_masked(), Rotation::block);
    if (rest > 0) append_row(end++, rest);
  }
}

// Returns the chunk's magnified values.
std::vector<Magnified> append_rows(const ChunkShape& shape, ByteView chunk, float factor,
                                   RowsToUnpack& rows) {
  const std::vector<RowRun> runs = runs_of(shape);
  const std::size_t first_row = rows.scales.size();
  rows.flips.push_back(flips_of(read_little_endian<std::uint32_t>(chunk)));
  chunk = chunk.subspan(sizeof(std::uint32_t));
  for (const RowRun run : runs) append_run(run, chunk, factor, rows);
  auto magnified = take_magnified(chunk, shape.elements);
  append_masked(runs, chunk, first_row, rows);
  return std::move(magnified).value_or(std::vector<Magnified>());
}

// Advances `row` past the chunk's rows.
PackedChunk chunk_from(const ChunkShape& shape, const TransformedRows rows, std::size_t& row,
                       std::uint32_t seed, std::span<const Magnified> magnified) {
  const std::vector<RowRun> runs = runs_of(shape);
  Bytes bytes;
  append_little_endian(bytes, seed);
  bytes.resize(sizeof(seed) + (shape.elements / Rotation::block + runs.size()) * row_size);
  std::byte* end = &bytes[sizeof(seed)];
  Bytes masks;
  std::size_t next = row;
  const auto append_row = [&, first = row](std::size_t size, std::size_t padded) {
    const std::size_t i = next++;
    const float sum = rows.magnitudes[i];
    store_few_bits_scale(Codec::int1, sum / static_cast<float>(padded * Rotation::block), end);
    std::ranges::copy(row_of(rows.negative, i), end + row_scale_size);
    end += row_scale_size + padded / 8;
    if (sum == 0) return;
    const RowBits zeros = with_padding_set(row_of(rows.zeros, i), size, false);
    if (zeros == RowBits()) return;
    append_little_endian(masks, static_cast<std::uint16_t>(i - first));
    append(masks, zeros);
  };
  for (const auto& [whole, rest] : runs) {
    for (std::size_t i = 0; i < whole; ++i) append_row(Rotation::block, Rotation::block);
    if (rest > 0) append_row(rest, Rotation::padded(rest));
  }
  row = next;
  bytes.resize(static_cast<std::size_t>(end - bytes.data()));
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
  std::size_t row = 0;
  for (const ChunkShape& shape : shapes) {
    packed.elements += shape.elements;
    packed.chunks.push_back(chunk_from(shape, rows, row, seed++, magnified[packed.chunks.size()]));
  }
  return packed;
}

}  // namespace moshpit
