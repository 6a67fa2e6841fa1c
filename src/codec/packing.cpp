#include "codec/packing.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.hpp"
#include "base/chunk_layout.hpp"
#include "base/codec_traits.hpp"
#include "base/wide_vectors.hpp"
#include "codec/rotation.hpp"

namespace moshpit {
namespace {

constexpr std::size_t seed_size = sizeof(std::uint32_t);
constexpr std::size_t mask_bytes = Rotation::block / 8;
constexpr std::size_t mask_size = sizeof(std::uint16_t) + mask_bytes;

// A part of one tensor that is rotated and encoded at once. It stays in the first-level cache.
struct Stretch {
  static constexpr std::size_t longest = 4 * codec_block;

  std::size_t first = 0;  // in the chunk
  std::size_t size = 0;
  std::size_t first_block = 0;

  std::size_t padded() const { return Rotation::padded(size); }
  std::size_t blocks() const { return (size + Rotation::block - 1) / Rotation::block; }
};
struct alignas(sizeof(EightFloats)) StretchValues : std::array<float, Stretch::longest> {};

std::vector<Stretch> stretches_of(const ChunkShape& shape) {
  const auto& [starts, offset] = shape.tensors;
  std::vector<Stretch> all;
  for (Stretch one; one.first < shape.elements; one.first += one.size) {
    const auto next = std::ranges::upper_bound(starts, offset + one.first);
    const std::size_t end = next == starts.end() ? shape.elements : *next - offset;
    one.size = std::min({end, shape.elements, one.first + Stretch::longest}) - one.first;
    all.push_back(one);
    one.first_block += one.blocks();
  }
  return all;
}

std::size_t size_without_masks(std::span<const Stretch> stretches, Codec codec) {
  std::size_t size = seed_size;
  for (const Stretch& one : stretches) size += encoded_size(codec, one.padded());
  return size;
}

// A block of nothing but zeros needs no mask, because its rotation is zero too.
void append_mask(std::span<const float> block, std::size_t index, Bytes& out) {
  const std::uint32_t zeros = with_wide_vectors([=] {
    std::uint32_t count = 0;
    for (const float value : block) count += value == 0 ? 1 : 0;
    return count;
  });
  if (zeros == 0 || zeros == block.size()) return;
  append_little_endian(out, static_cast<std::uint16_t>(index));
  std::array<std::byte, mask_bytes> mask{};
  for (std::size_t i = 0; i < block.size(); ++i) {
    mask[i / 8] |= static_cast<std::byte>(block[i] == 0 ? 1U << i % 8 : 0U);
  }
  append(out, mask);
}

// Applies the masks at the front that belong to this stretch, and removes them.
void apply_masks(const Stretch& stretch, ByteView& masks, StretchValues& values) {
  for (; !masks.empty(); masks = masks.subspan(mask_size)) {
    const std::size_t block = read_little_endian<std::uint16_t>(masks) - stretch.first_block;
    if (block >= stretch.blocks()) return;
    const ByteView mask = masks.subspan(sizeof(std::uint16_t), mask_bytes);
    for (std::size_t i = 0; i < Rotation::block; ++i) {
      float& value = values[block * Rotation::block + i];
      value = (std::to_integer<unsigned>(mask[i / 8]) >> i % 8 & 1U) != 0 ? 0 : value;
    }
  }
}

// The share of the values' length that their rounding has along them; 1 if that makes no sense.
double share_kept(std::span<const float> values, std::span<const float> rounded) {
  return with_wide_vectors([=] {
    FourDoubles products{};
    FourDoubles squares{};
    for (std::size_t first = 0; first + 4 <= values.size(); first += 4) {
      FourDoubles exact;
      FourDoubles near;
      load_into(exact, &values[first]);
      load_into(near, &rounded[first]);
      products += exact * near;
      squares += exact * exact;
    }
    const double product = products[0] + products[1] + products[2] + products[3];
    return product > 0 ? product / (squares[0] + squares[1] + squares[2] + squares[3]) : 1;
  });
}

// The error of less than a block is no noise: so few values round alike in every rotation. Only a
// residual can send it, and keeps all of it.
bool has_noise(const Stretch& stretch) { return stretch.size >= Rotation::block; }

PackedChunk pack_finite_part(const ChunkShape& shape, std::span<float> values,
                             const Reduction& how) {
  if (auto packed = pack(shape.tensors, values, how.codec, how.seed)) return *std::move(packed);
  multiply(values, 1);
  return pack(shape.tensors, values, how.codec, how.seed).value();
}

// The sum, scaled up by as much as rounding will shorten it.
std::vector<float> lengthened(const ChunkShape& shape, std::span<float> sum, const Reduction& how) {
  const PackedChunk trial = pack_finite_part(shape, sum, how);
  std::vector<float> result(sum.size());
  add_packed(shape.tensors, {how.codec, trial.bytes.view(), 1}, result);
  for (const Stretch& one : stretches_of(shape)) {
    const std::span<const float> values = sum.subspan(one.first, one.size);
    const std::span<float> out = std::span(result).subspan(one.first, one.size);
    const double kept = has_noise(one) || how.residual == nullptr ? share_kept(values, out) : 1;
    std::ranges::copy(values, out.begin());
    multiply(out, static_cast<float>(1 / kept));
  }
  return result;
}

}  // namespace

std::vector<ChunkShape> chunk_shapes(std::size_t elements, std::span<const std::size_t> starts) {
  const ChunkLayout layout(elements);
  std::vector<ChunkShape> shapes;
  shapes.reserve(layout.count());
  for (std::size_t i = 0; i < layout.count(); ++i) {
    shapes.push_back({{starts, layout.begin(i)}, layout.size(i)});
  }
  return shapes;
}

std::optional<PackedChunk> pack(ChunkTensors tensors, std::span<const float> values, Codec codec,
                                std::uint32_t seed) {
  MOSHPIT_ASSERT(has_scales(codec));
  const std::vector<Stretch> stretches = stretches_of({tensors, values.size()});
  const Rotation rotation(seed);
  Bytes bytes;
  append_little_endian(bytes, seed);
  bytes.resize(size_without_masks(stretches, codec));
  std::size_t at = seed_size;
  StretchValues room;  // NOLINT(*-member-init): it is written before it is read
  for (const Stretch& one : stretches) {
    const std::span<const float> own = values.subspan(one.first, one.size);
    for (std::size_t i = 0; i < one.size; i += Rotation::block) {
      append_mask(own.subspan(i, std::min(Rotation::block, one.size - i)),
                  one.first_block + i / Rotation::block, bytes);
    }
    const std::span<float> rotated = std::span<float>(room).first(one.padded());
    std::fill(std::ranges::copy(own, rotated.begin()).out, rotated.end(), 0.0F);
    rotation.forward(rotated);
    const std::size_t size = encoded_size(codec, rotated.size());
    if (!encode(codec, rotated, std::span(bytes).subspan(at, size))) return std::nullopt;
    at += size;
  }
  return PackedChunk{codec, SharedBytes(std::move(bytes))};
}

Packed packed_zeros(std::span<const ChunkShape> shapes, Codec codec) {
  Packed zeros;
  for (const ChunkShape& shape : shapes) {
    zeros.elements += shape.elements;
    const std::size_t size = size_without_masks(stretches_of(shape), codec);
    zeros.chunks.push_back({codec, SharedBytes(Bytes(size))});
  }
  return zeros;
}

bool is_packed(const ChunkShape& shape, Codec codec, ByteView bytes) {
  if (!has_scales(codec)) return false;
  const std::vector<Stretch> stretches = stretches_of(shape);
  const std::size_t least = size_without_masks(stretches, codec);
  if (bytes.size() < least || (bytes.size() - least) % mask_size != 0) return false;
  bytes = bytes.subspan(seed_size);
  std::size_t blocks = 0;
  for (const Stretch& one : stretches) {
    const std::size_t size = encoded_size(codec, one.padded());
    if (!all_finite(codec, bytes.first(size), one.padded())) return false;
    bytes = bytes.subspan(size);
    blocks += one.blocks();
  }
  for (std::size_t next = 0; !bytes.empty(); bytes = bytes.subspan(mask_size)) {
    const std::size_t block = read_little_endian<std::uint16_t>(bytes);
    if (block < next || block >= blocks) return false;
    next = block + 1;
  }
  return true;
}

void add_packed(ChunkTensors tensors, const WeightedChunk& chunk, std::span<float> values) {
  const std::vector<Stretch> stretches = stretches_of({tensors, values.size()});
  const Rotation rotation(read_little_endian<std::uint32_t>(chunk.encoded));
  ByteView masks = chunk.encoded.subspan(size_without_masks(stretches, chunk.codec));
  const auto factor = static_cast<float>(chunk.weight);
  std::size_t at = seed_size;
  StretchValues room{};
  for (const Stretch& one : stretches) {
    const std::span<float> rotated = std::span<float>(room).first(one.padded());
    const std::size_t size = encoded_size(chunk.codec, rotated.size());
    decode(chunk.codec, chunk.encoded.subspan(at, size), rotated.size(), 0, rotated);
    at += size;
    rotation.inverse(rotated);
    apply_masks(one, masks, room);
    const std::span<float> own = values.subspan(one.first, one.size);
    with_wide_vectors([=] {
      for (std::size_t i = 0; i < own.size(); ++i) own[i] += factor * rotated[i];
    });
  }
}

PackedChunk reduce(const ChunkShape& shape, std::span<const WeightedChunk> chunks,
                   const Reduction& how) {
  std::vector<float> without_residual;
  std::vector<float>& sum = how.residual != nullptr ? *how.residual : without_residual;
  sum.resize(shape.elements);
  for (const WeightedChunk& chunk : chunks) {
    if (chunk.weight != 0) add_packed(shape.tensors, chunk, sum);
  }
  std::vector<float> longer = lengthened(shape, sum, how);
  PackedChunk result = pack_finite_part(shape, longer, how);
  if (how.residual == nullptr) return result;
  add_packed(shape.tensors, {how.codec, result.bytes.view(), -1}, sum);
  for (const Stretch& one : stretches_of(shape)) {
    if (!has_noise(one)) continue;
    multiply(std::span(sum).subspan(one.first, one.size), static_cast<float>(how.noise_kept));
  }
  return result;
}

}  // namespace moshpit
