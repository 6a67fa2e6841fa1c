#include "codec/codec.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>
#include <type_traits>
#include <vector>

#include "base/assert.hpp"
#include "codec/few_bits.hpp"
#include "codec/int4.hpp"
#include "codec/kernels.hpp"

namespace moshpit {

// Values are copied as they lie in memory. A machine of the other byte order needs a swap here
// first.
static_assert(std::endian::native == std::endian::little);
static_assert(codec_block % int4_block == 0 && codec_block % few_bits_block == 0);

namespace {

// int8 divides a block's range into so many steps on each side of zero.
constexpr float int8_steps = 127;
// The bits that a scale keeps: with the 7 bits of a step they fill the 24 of a float.
constexpr std::uint32_t scale_bits = 0xffffff80;
constexpr float largest_float = std::numeric_limits<float>::max();

// Of what follows the scales of int8. The scales of int4 lie among its values.
std::size_t values_size(Codec codec, std::size_t elements) {
  switch (codec) {
    case Codec::fp32:
      return 4 * elements;
    case Codec::fp16:
    case Codec::bf16:
      return 2 * elements;
    case Codec::int8:
      return elements;
    case Codec::int4:
      return int4_offset(elements + int4_block - 1);
    case Codec::int2:
    case Codec::int1:
      return few_bits_size(codec, elements);
  }
  MOSHPIT_ASSERT(false);
}

// Of the scales that stand before the values.
std::size_t scales_size(Codec codec, std::size_t elements) {
  if (codec != Codec::int8) return 0;
  return (elements + codec_block - 1) / codec_block * sizeof(float);
}

float scale_for(float largest) {
  const auto bits = std::bit_cast<std::uint32_t>(largest / int8_steps) & scale_bits;
  const auto scale = std::bit_cast<float>(bits);
  // Products with a scale below the normal floats would not be exact: the block becomes zeros.
  return scale < std::numeric_limits<float>::min() ? 0 : scale;
}

// Kernels take whole blocks: the items where they lie, or a copy that is filled up with zeros.
template <class Item>
class WholeBlock {
 public:
  // Of a block of `size` items, those from `first` on that there are.
  WholeBlock(std::span<Item> all, std::size_t first, std::size_t size)
      : items_(all.subspan(first, std::min(size, all.size() - first))),
        is_whole_(items_.size() == size) {
    if (is_whole_) return;
    const auto end = std::copy(items_.begin(), items_.end(), copy_.begin());
    std::fill(end, copy_.end(), Plain{});
  }

  Item* data() { return is_whole_ ? items_.data() : copy_.data(); }

  // Puts what a kernel wrote where the items lie.
  void settle() {
    if (!is_whole_) std::copy_n(copy_.begin(), items_.size(), items_.begin());
  }

 private:
  using Plain = std::remove_const_t<Item>;

  std::span<Item> items_;
  bool is_whole_;
  std::array<Plain, codec_block * std::max<std::size_t>(1, sizeof(float) / sizeof(Item))> copy_;
};

// A chunk as it is encoded.
class Chunk {
 public:
  Chunk(Codec codec, ByteView encoded, std::size_t elements)
      : codec_(codec),
        scales_(encoded.first(scales_size(codec, elements))),
        values_(encoded.subspan(scales_.size())) {
    MOSHPIT_ASSERT(encoded.size() == encoded_size(codec, elements));
  }

  // From this element on.
  const std::byte* values(std::size_t first) const {
    return values_.data() + values_size(codec_, first);
  }
  // Requires: the first element of a block, as does scale().
  WholeBlock<const std::byte> block(std::size_t first) const {
    return {values_, values_size(codec_, first), values_size(codec_, codec_block)};
  }
  float scale(std::size_t first) const {
    float scale = 1;
    if (codec_ == Codec::int8) {
      std::memcpy(&scale, &scales_[first / codec_block * sizeof(scale)], sizeof(scale));
    }
    return scale;
  }

 private:
  Codec codec_;
  ByteView scales_;
  ByteView values_;
};

// Of the block that begins there, as sum_block(); there may be no `more`.
float sum_of(std::span<const float> values, std::span<const float> more, std::size_t first,
             float* out) {
  WholeBlock block(values, first, codec_block);
  if (more.empty()) return sum_block(block.data(), nullptr, out);
  return sum_block(block.data(), WholeBlock(more, first, codec_block).data(), out);
}

// The sums of those that fill no block any more, with the same bits as a kernel's.
bool sum_rest(std::span<const WeightedChunk> chunks, std::size_t first, std::span<float> out) {
  const auto rest = out.subspan(first);
  std::array<double, codec_block> sums{};
  for (const WeightedChunk& chunk : chunks) {
    decode(chunk.codec, chunk.encoded, out.size(), first, rest);
    for (std::size_t i = 0; i < rest.size(); ++i) {
      const double product = chunk.weight * static_cast<double>(rest[i]);
      sums[i] += product;
    }
  }
  std::transform(sums.begin(), sums.begin() + rest.size(), rest.begin(),
                 [](double sum) { return static_cast<float>(sum); });
  return std::ranges::all_of(rest, [](float sum) { return std::isfinite(sum); });
}

// Requires: zeros follow the values, up to codec_block.
void encode_padded(Codec codec, std::span<const float> values, float scale, std::byte* out,
                   float* lost) {
  if (has_few_bits(codec)) return encode_few_bits(codec, values.data(), values.size(), out, lost);
  encode_block(codec, values.data(), scale, out, lost);
}

bool is_piece(std::size_t elements, std::size_t first, std::size_t count) {
  return first % codec_block == 0 && first <= elements && count <= elements - first;
}

}  // namespace

std::size_t encoded_size(Codec codec, std::size_t elements) {
  return scales_size(codec, elements) + values_size(codec, elements);
}

bool encode(Codec codec, std::span<const float> values, std::span<std::byte> out,
            std::span<float> lost, std::span<const float> more) {
  MOSHPIT_ASSERT(out.size() == encoded_size(codec, values.size()));
  MOSHPIT_ASSERT(lost.empty() || lost.size() == values.size());
  MOSHPIT_ASSERT(more.empty() || more.size() == values.size());
  const auto encoded = out.subspan(scales_size(codec, values.size()));
  std::array<float, codec_block> sums;
  for (std::size_t first = 0; first < values.size(); first += codec_block) {
    const float largest = sum_of(values, more, first, sums.data());
    if (!std::isfinite(largest)) return false;
    const float scale = codec == Codec::int8 ? scale_for(largest) : 1;
    if (codec == Codec::int8) {
      std::memcpy(&out[first / codec_block * sizeof(scale)], &scale, sizeof(scale));
    }
    WholeBlock bytes(encoded, values_size(codec, first), values_size(codec, codec_block));
    const auto block = std::span(sums).first(std::min(codec_block, values.size() - first));
    if (lost.empty()) {
      encode_padded(codec, block, scale, bytes.data(), nullptr);
    } else {
      WholeBlock rest(lost, first, codec_block);
      encode_padded(codec, block, scale, bytes.data(), rest.data());
      rest.settle();
    }
    bytes.settle();
  }
  return true;
}

void decode(Codec codec, ByteView encoded, std::size_t elements, std::size_t first,
            std::span<float> out) {
  MOSHPIT_ASSERT(is_piece(elements, first, out.size()));
  const Chunk chunk(codec, encoded, elements);
  for (std::size_t done = 0; done < out.size(); done += codec_block) {
    WholeBlock values(out, done, codec_block);
    const std::size_t at = first + done;
    if (has_few_bits(codec)) {
      decode_few_bits(codec, chunk.values(at), std::min(codec_block, elements - at), values.data());
    } else {
      decode_block(codec, chunk.block(at).data(), chunk.scale(at), values.data());
    }
    values.settle();
  }
}

bool weighted_sum(std::span<const WeightedChunk> chunks, std::span<float> out) {
  std::vector<WeightedBlock> blocks(chunks.size());
  // int2 and int1 are decoded first, a block at a time, which stays in the cache.
  std::vector<std::array<float, codec_block>> decoded(
      std::ranges::count_if(chunks, has_few_bits, &WeightedChunk::codec));
  bool finite = true;
  std::size_t first = 0;
  for (; first + codec_block <= out.size(); first += codec_block) {
    std::ranges::transform(chunks, blocks.begin(), [&](const WeightedChunk& weighted) {
      const Chunk chunk(weighted.codec, weighted.encoded, out.size());
      return WeightedBlock{weighted.codec, chunk.values(first), chunk.scale(first),
                           weighted.weight};
    });
    auto room = decoded.begin();
    for (WeightedBlock& block : blocks) {
      if (!has_few_bits(block.codec)) continue;
      decode_few_bits(block.codec, block.encoded, codec_block, room->data());
      block = {Codec::fp32, std::as_bytes(std::span(*room++)).data(), 1, block.weight};
    }
    finite = mean_block(blocks, &out[first]) && finite;
  }
  if (first < out.size()) finite = sum_rest(chunks, first, out) && finite;
  return finite;
}

bool add_values(std::span<const float> values, std::span<const float> more, std::span<float> out) {
  MOSHPIT_ASSERT(more.size() == values.size() && out.size() == values.size());
  bool finite = true;
  for (std::size_t first = 0; first < values.size(); first += codec_block) {
    WholeBlock sum(out, first, codec_block);
    finite = std::isfinite(sum_of(values, more, first, sum.data())) && finite;
    sum.settle();
  }
  return finite;
}

void multiply(std::span<float> values, float factor) {
  for (std::size_t first = 0; first < values.size(); first += codec_block) {
    WholeBlock block(values, first, codec_block);
    multiply_block(factor, block.data());
    block.settle();
  }
}

bool all_finite(Codec codec, ByteView encoded, std::size_t elements) {
  const Chunk chunk(codec, encoded, elements);
  if (has_few_bits(codec)) return has_valid_few_bits_scales(codec, encoded);
  for (std::size_t first = 0; first < elements; first += codec_block) {
    auto block = chunk.block(first);
    if (!is_finite_block(codec, block.data())) return false;
    const float scale = chunk.scale(first);
    if (!(scale >= 0)) return false;
    // A foreign byte may be -128, and a foreign scale anything.
    if (scale <= largest_float / 128) continue;
    std::array<float, codec_block> values;
    decode_block(codec, block.data(), scale, values.data());
    if (!is_finite_block(Codec::fp32, std::as_bytes(std::span(values)).data())) return false;
  }
  return true;
}

bool copy_finite(ByteView encoded, std::span<float> out) {
  const Chunk chunk(Codec::fp32, encoded, out.size());
  bool finite = true;
  for (std::size_t first = 0; first < out.size(); first += codec_block) {
    WholeBlock values(out, first, codec_block);
    finite = copy_finite_block(chunk.block(first).data(), values.data()) && finite;
    values.settle();
  }
  return finite;
}

double encoding_error(Codec codec, float value, float largest) {
  const double magnitude = std::abs(static_cast<double>(value));
  const double range = std::abs(static_cast<double>(largest));
  switch (codec) {
    case Codec::fp32:
      return 0;
    case Codec::fp16:
      return std::max({magnitude * 0x1p-11, 0x1p-25, magnitude - 65504});
    case Codec::bf16:
      return std::max(magnitude * 0x1p-8, 0x1p-134);
    case Codec::int8:
      return std::max(range / 253, std::min(range, 0x1p-119));
    case Codec::int4:
      // Half a step is 1/14. The rest allows for the rounding of the scale's inverse.
      return std::max(range / 13.9, std::min(range, 0x1p-123));
    case Codec::int2:
    case Codec::int1:
      // A lone outlier loses nearly everything. docs/internals/data-path.md derives the bound.
      return range;
  }
  MOSHPIT_ASSERT(false);
}

std::string_view simd_target() { return kernel_target(); }

}  // namespace moshpit
