#include "codec/packing.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

#include "base/assert.hpp"
#include "base/chunk_layout.hpp"
#include "base/codec_traits.hpp"
#include "base/norms.hpp"
#include "base/wide_vectors.hpp"
#include "codec/chunk_packer.hpp"
#include "codec/few_bits.hpp"
#include "codec/int4.hpp"
#include "codec/look_ahead.hpp"
#include "codec/zero_masks.hpp"

namespace moshpit {
namespace {

// The error of less than a block is no noise: so few values round alike in every rotation. Only a
// residual can send it, and keeps all of it.
bool has_noise(const Stretch& stretch) { return stretch.size >= Rotation::block; }

void carry_over(const Carry& carry, std::span<const float> sum, const ChunkPacker& rounded,
                std::span<float> residual) {
  const auto of_sum = static_cast<float>(carry.of_sum + carry.of_error);
  const auto of_residual = static_cast<float>(carry.of_residual);
  with_wide_vectors([=] {
    for (std::size_t i = 0; i < sum.size(); ++i)
      residual[i] = of_residual * residual[i] + of_sum * sum[i];
  });
  rounded.unpack_latest(-carry.of_error, residual, residual);
}

struct ScaleLayout {
  std::size_t values;  // that share a scale
  std::size_t stride;  // in bytes, from one scale to the next
  double rms;          // of normal values, in units of their scale
};

ScaleLayout scale_layout_of(Codec codec) {
  if (codec == Codec::int8) return {codec_block, sizeof(float), 40};
  if (codec == Codec::int4) return {int4_block, int4_block_size, 2.7};
  return {few_bits_block, few_bits_size(codec, few_bits_block), codec == Codec::int2 ? 1.9 : 1};
}

double scale_at(Codec codec, ByteView bytes) {
  if (codec != Codec::int8) return load_few_bits_scale(bytes.data());  // int4 has bf16 too
  return std::bit_cast<float>(read_little_endian<std::uint32_t>(bytes));
}

std::vector<Magnified> magnified_in_mean(std::span<const Stretch> stretches,
                                         std::span<const WeightedChunk> chunks) {
  std::vector<Magnified> chosen;
  double heaviest = 0;
  for (const WeightedChunk& chunk : chunks) {
    if (chunk.weight <= heaviest) continue;
    ChunkTail tail = tail_of(stretches, chunk.codec, chunk.encoded);
    if (tail.magnified.empty()) continue;
    chosen = std::move(tail.magnified);
    heaviest = chunk.weight;
  }
  return chosen;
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
                                std::uint32_t seed, std::span<const Magnified> magnified) {
  const std::vector<Stretch> stretches = stretches_of({tensors, values.size()});
  ChunkPacker packer(stretches, codec, seed, magnified_in_chunk(magnified, 0, values.size()));
  for (const Stretch& one : stretches) {
    if (!packer.add(one, one.of(values))) return std::nullopt;
  }
  return packer.finish();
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
  if (bytes.size() < least) return false;
  bytes = bytes.subspan(seed_size);
  std::size_t blocks = 0;
  for (const Stretch& one : stretches) {
    const std::size_t size = encoded_size(codec, one.padded());
    if (!all_finite(codec, bytes.first(size), one.padded())) return false;
    bytes = bytes.subspan(size);
    blocks += one.blocks();
  }
  if (!take_magnified(bytes, shape.elements) || bytes.size() % mask_size != 0) return false;
  for (std::size_t next = 0; !bytes.empty(); bytes = bytes.subspan(mask_size)) {
    const std::size_t block = read_little_endian<std::uint16_t>(bytes);
    if (block < next || block >= blocks) return false;
    next = block + 1;
  }
  return true;
}

// The rotation of n values divides their squared norm by n.
double packed_squares(const ChunkShape& shape, Codec codec, ByteView bytes) {
  const std::vector<Stretch> stretches = stretches_of(shape);
  if (!tail_of(stretches, codec, bytes).magnified.empty()) {
    std::vector<float> values(shape.elements);
    unpack(shape.tensors, {codec, bytes, 1}, {}, values);
    const double norm = norm_of(values);
    return std::isfinite(norm) ? norm * norm : HUGE_VAL;
  }
  const ScaleLayout layout = scale_layout_of(codec);
  bytes = bytes.subspan(seed_size);
  double squares = 0;
  for (const Stretch& one : stretches) {
    const std::size_t padded = one.padded();
    look_ahead(bytes.data());
    for (std::size_t first = 0, at = 0; first < padded;
         first += layout.values, at += layout.stride) {
      const double scale = scale_at(codec, bytes.subspan(at));
      const std::size_t rotated =
          std::min(Rotation::block, padded - first + first % Rotation::block);
      squares +=
          scale * scale * static_cast<double>(rotated * std::min(layout.values, padded - first));
    }
    bytes = bytes.subspan(encoded_size(codec, padded));
  }
  return layout.rms * layout.rms * squares;
}

void unpack(ChunkTensors tensors, const WeightedChunk& chunk, std::span<const float> from,
            std::span<float> out) {
  const std::vector<Stretch> stretches = stretches_of({tensors, out.size()});
  ChunkUnpacker unpacker(stretches, chunk);
  for (const Stretch& one : stretches) unpacker.next(one, one.of(from), one.of(out));
}

PackedChunk reduce(const ChunkShape& shape, std::span<const WeightedChunk> chunks,
                   const Reduction& how) {
  const std::vector<Stretch> stretches = stretches_of(shape);
  std::vector<ChunkUnpacker> terms;
  terms.reserve(chunks.size());
  for (const WeightedChunk& chunk : chunks) {
    if (chunk.weight != 0) terms.emplace_back(stretches, chunk);
  }
  if (how.residual != nullptr) how.residual->resize(shape.elements);
  const auto residuals = how.residual != nullptr ? std::span(*how.residual) : std::span<float>();
  ChunkPacker packer(stretches, how.codec, how.seed, magnified_in_mean(stretches, chunks));
  StretchValues room{};
  for (const Stretch& one : stretches) {
    const std::span<float> residual = one.of(residuals);
    const std::span<float> sum = std::span<float>(room).first(one.size);
    unpack_sum(terms, one, residual, sum);
    if (!packer.add(one, sum)) {
      multiply(residual, 1);
      multiply(sum, 1);
      const bool is_finite = packer.add(one, sum);
      MOSHPIT_ASSERT(is_finite);
    }
    if (has_noise(one) || residual.empty()) packer.lengthen(sum);
    if (!residual.empty()) carry_over(has_noise(one) ? how.carry : Carry(), sum, packer, residual);
  }
  return packer.finish();
}

void mix_packed(std::span<const ChunkShape> shapes, Packed& own, double of_own, const Packed& other,
                double of_other, std::uint32_t& seed) {
  for (std::size_t i = 0; i < own.chunks.size(); ++i) {
    PackedChunk& mine = own.chunks[i];
    const PackedChunk theirs = other.at(i);
    std::vector terms{WeightedChunk{mine.codec, mine.bytes.view(), of_own}};
    if (!theirs.bytes.view().empty())
      terms.push_back({theirs.codec, theirs.bytes.view(), of_other});
    mine = reduce(shapes[i], terms, {mine.codec, ++seed});
  }
}

}  // namespace moshpit
