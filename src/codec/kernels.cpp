#include "codec/kernels.hpp"

#include <cstdint>
#include <limits>

#include "base/assert.hpp"
#include "codec/codec.hpp"
#include "codec/int4.hpp"
#include "codec/look_ahead.hpp"
#include "codec/targets.hpp"

// Highway compiles this file once for every instruction set.
#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "codec/kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace moshpit {
namespace HWY_NAMESPACE {
namespace {

namespace hn = hwy::HWY_NAMESPACE;

// Encoded values lie anywhere: these pointers are not aligned.
template <class D>
hn::Vec<D> load_bytes(D lanes, const std::byte* from) {
  return hn::LoadU(lanes, reinterpret_cast<const hn::TFromD<D>*>(from));
}

template <class D>
void store_bytes(D lanes, hn::Vec<D> values, std::byte* to) {
  hn::StoreU(values, lanes, reinterpret_cast<hn::TFromD<D>*>(to));
}

// What is finite stays finite: it does not round to infinity.
template <class D>
hn::Vec<D> clamp(D floats, hn::Vec<D> values, float limit) {
  return hn::Min(hn::Max(values, hn::Set(floats, -limit)), hn::Set(floats, limit));
}

// A format is how a vector of floats is loaded and stored. `exponent` are the bits that are all set
// in infinities and NaN.
struct Fp32 {
  using Word = std::uint32_t;
  static constexpr Word exponent = 0x7f800000;

  template <class D>
  hn::Vec<D> load(D floats, const std::byte* from) const {
    return load_bytes(floats, from);
  }
  template <class D>
  void store(D floats, hn::Vec<D> values, std::byte* to) const {
    store_bytes(floats, values, to);
  }
};

struct Fp16 {
  using Word = std::uint16_t;
  static constexpr Word exponent = 0x7c00;
  static constexpr float largest = 65504;

#if HWY_TARGET == HWY_EMU128 || HWY_TARGET == HWY_SCALAR || HWY_TARGET == HWY_SSSE3 || \
    HWY_TARGET == HWY_SSE4
  // Without instructions for it; Highway's own way cuts off instead of rounding.
  template <class D>
  hn::Vec<D> load(D floats, const std::byte* from) const {
    const hn::Rebind<Word, D> halves;
    const hn::RebindToUnsigned<D> words;
    const auto half = hn::PromoteTo(words, load_bytes(halves, from));
    const auto sign = hn::ShiftLeft<16>(hn::And(half, hn::Set(words, 0x8000)));
    const auto magnitude = hn::ShiftLeft<13>(hn::And(half, hn::Set(words, 0x7fff)));
    // Moves the exponent to its new bias, and is exact for subnormal halves too.
    const auto value = hn::Mul(hn::BitCast(floats, magnitude), hn::Set(floats, 0x1p112f));
    const auto beyond = hn::Gt(value, hn::Set(floats, largest));
    const auto infinity = hn::BitCast(floats, hn::Set(words, Fp32::exponent));
    return hn::Or(hn::IfThenElse(beyond, hn::Or(value, infinity), value),
                  hn::BitCast(floats, sign));
  }
  template <class D>
  void store(D floats, hn::Vec<D> values, std::byte* to) const {
    const hn::RebindToUnsigned<D> words;
    const hn::RebindToSigned<D> integers;
    const hn::Rebind<Word, D> halves;
    const auto bits = hn::BitCast(words, clamp(floats, values, largest));
    const auto sign = hn::And(bits, hn::Set(words, 0x80000000));
    const auto magnitude = hn::Xor(bits, sign);
    // To nearest, ties to even; a carry into the exponent is right.
    const auto odd = hn::And(hn::ShiftRight<13>(magnitude), hn::Set(words, 1));
    const auto rounded = hn::Add(hn::Add(magnitude, odd), hn::Set(words, 0xfff));
    const auto normal = hn::ShiftRight<13>(hn::Sub(rounded, hn::Set(words, (127 - 15) << 23)));
    // The last bit of 0.5 is the step of subnormal halves, so that this sum rounds to it.
    const auto half = hn::Set(floats, 0.5f);
    const auto sum = hn::Add(hn::BitCast(floats, magnitude), half);
    const auto subnormal = hn::Sub(hn::BitCast(words, sum), hn::BitCast(words, half));
    const auto is_normal = hn::Ge(hn::BitCast(floats, magnitude), hn::Set(floats, 0x1p-14f));
    const auto half_bits = hn::IfThenElse(hn::RebindMask(words, is_normal), normal, subnormal);
    const auto signed_bits = hn::Or(half_bits, hn::ShiftRight<16>(sign));
    store_bytes(halves, hn::DemoteTo(halves, hn::BitCast(integers, signed_bits)), to);
  }
#else
  template <class D>
  hn::Vec<D> load(D floats, const std::byte* from) const {
    const hn::Rebind<hwy::float16_t, D> halves;
    return hn::PromoteTo(floats, load_bytes(halves, from));
  }
  template <class D>
  void store(D floats, hn::Vec<D> values, std::byte* to) const {
    const hn::Rebind<hwy::float16_t, D> halves;
    store_bytes(halves, hn::DemoteTo(halves, clamp(floats, values, largest)), to);
  }
#endif
};

struct Bf16 {
  using Word = std::uint16_t;
  static constexpr Word exponent = 0x7f80;
  static constexpr float largest = 0x1.fep127f;

  template <class D>
  hn::Vec<D> load(D floats, const std::byte* from) const {
    const hn::Rebind<Word, D> halves;
    const hn::RebindToUnsigned<D> words;
    const auto half = hn::PromoteTo(words, load_bytes(halves, from));
    return hn::BitCast(floats, hn::ShiftLeft<16>(half));
  }
  template <class D>
  void store(D floats, hn::Vec<D> values, std::byte* to) const {
    const hn::RebindToUnsigned<D> words;
    const hn::RebindToSigned<D> integers;
    const hn::Rebind<Word, D> halves;
    const auto bits = hn::BitCast(words, clamp(floats, values, largest));
    const auto odd = hn::And(hn::ShiftRight<16>(bits), hn::Set(words, 1));
    const auto rounded = hn::Add(hn::Add(bits, odd), hn::Set(words, 0x7fff));
    const auto half_bits = hn::BitCast(integers, hn::ShiftRight<16>(rounded));
    store_bytes(halves, hn::DemoteTo(halves, half_bits), to);
  }
};

struct Int8 {
  using Word = std::int8_t;
  float scale = 1;  // when storing, its inverse

  template <class D>
  hn::Vec<D> load(D floats, const std::byte* from) const {
    const hn::Rebind<Word, D> bytes;
    const hn::RebindToSigned<D> integers;
    const auto steps = hn::PromoteTo(integers, load_bytes(bytes, from));
    return hn::Mul(hn::ConvertTo(floats, steps), hn::Set(floats, scale));
  }
  template <class D>
  void store(D floats, hn::Vec<D> values, std::byte* to) const {
    const hn::Rebind<Word, D> bytes;
    const auto steps = hn::NearestInt(hn::Mul(values, hn::Set(floats, scale)));
    store_bytes(bytes, hn::DemoteTo(bytes, steps), to);
  }
};

// A vector of int4 must lie within one half of a block.
using Int4Floats = hn::CappedTag<float, int4_half>;

// Of consecutive blocks, from the first-th element on.
template <class D>
HWY_INLINE hn::Vec<D> load_int4(D floats, const std::byte* blocks, std::size_t first) {
  const hn::Rebind<std::int8_t, D> bytes;
  const hn::RebindToSigned<D> integers;
  const std::byte* const block = blocks + int4_offset(first);
  auto pairs =
      hn::PromoteTo(integers, load_bytes(bytes, block + int4_scale_size + first % int4_half));
  if (first % int4_block < int4_half) pairs = hn::ShiftRight<24>(hn::ShiftLeft<28>(pairs));
  const auto steps = hn::ConvertTo(floats, hn::ShiftRight<4>(pairs));
  return hn::Mul(steps, hn::Set(floats, load_int4_scale(block)));
}

void encode_int4_block(const float* values, std::byte* block, float* lost) {
  const Int4Floats floats;
  const hn::RebindToSigned<Int4Floats> integers;
  const hn::Rebind<std::int8_t, Int4Floats> bytes;
  auto largest = hn::Zero(floats);
  for (std::size_t i = 0; i < int4_block; i += hn::Lanes(floats)) {
    largest = hn::Max(largest, hn::Abs(hn::LoadU(floats, values + i)));
  }
  store_int4_scale(hn::GetLane(hn::MaxOfLanes(floats, largest)), block);
  const float scale = load_int4_scale(block);
  const auto inverse = hn::Set(floats, scale == 0 ? 0 : 1 / scale);
  for (std::size_t i = 0; i < int4_half; i += hn::Lanes(floats)) {
    const auto first = hn::LoadU(floats, values + i);
    const auto second = hn::LoadU(floats, values + int4_half + i);
    const auto low = hn::NearestInt(hn::Mul(first, inverse));
    const auto high = hn::NearestInt(hn::Mul(second, inverse));
    const auto pairs = hn::Or(hn::And(low, hn::Set(integers, 15)), hn::ShiftLeft<4>(high));
    store_bytes(bytes, hn::DemoteTo(bytes, pairs), block + int4_scale_size + i);
    if (!lost) continue;
    look_ahead(lost + 2 * i);
    const auto step = hn::Set(floats, scale);
    hn::StoreU(hn::Sub(first, hn::Mul(hn::ConvertTo(floats, low), step)), floats, lost + i);
    hn::StoreU(hn::Sub(second, hn::Mul(hn::ConvertTo(floats, high), step)), floats,
               lost + int4_half + i);
  }
}

void encode_int4(const float* values, std::byte* out, float* lost) {
  for (std::size_t i = 0; i < codec_block; i += int4_block, out += int4_block_size) {
    encode_int4_block(values + i, out, lost ? lost + i : nullptr);
  }
}

void decode_int4(const std::byte* encoded, float* out) {
  const Int4Floats floats;
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(floats)) {
    look_ahead(out + i);
    hn::StoreU(load_int4(floats, encoded, i), floats, out + i);
  }
}

// A foreign value may be -8 steps, and a foreign scale anything.
bool is_finite_int4(const std::byte* encoded) {
  const Int4Floats floats;
  for (std::size_t first = 0; first < codec_block; first += int4_block) {
    const float scale = load_int4_scale(encoded + int4_offset(first));
    if (!(scale >= 0)) return false;
    if (scale <= std::numeric_limits<float>::max() / 8) continue;
    for (std::size_t i = first; i < first + int4_block; i += hn::Lanes(floats)) {
      if (!hn::AllTrue(floats, hn::IsFinite(load_int4(floats, encoded, i)))) return false;
    }
  }
  return true;
}

// `store` and `load` are one format: that of int8 multiplies by a scale to load, and by its inverse
// to store.
template <class Format>
void encode_as(Format store, Format load, const float* values, std::byte* out, float* lost) {
  const hn::ScalableTag<float> floats;
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(floats)) {
    const auto value = hn::LoadU(floats, values + i);
    std::byte* const encoded = out + i * sizeof(typename Format::Word);
    store.store(floats, value, encoded);
    if (!lost) continue;
    look_ahead(encoded);
    look_ahead(lost + i);
    hn::StoreU(hn::Sub(value, load.load(floats, encoded)), floats, lost + i);
  }
}

template <class Format>
void decode_as(Format format, const std::byte* encoded, float* out) {
  const hn::ScalableTag<float> floats;
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(floats)) {
    const std::byte* const from = encoded + i * sizeof(typename Format::Word);
    look_ahead(from);
    look_ahead(out + i);
    hn::StoreU(format.load(floats, from), floats, out + i);
  }
}

using Doubles = hn::ScalableTag<double>;
using Sum = hn::Vec<Doubles>;

template <class Format>
HWY_INLINE Sum plus_product(Sum sum, Format format, const std::byte* encoded, Sum weight) {
  const Doubles doubles;
  const hn::Rebind<float, Doubles> floats;
  return hn::Add(sum, hn::Mul(weight, hn::PromoteTo(doubles, format.load(floats, encoded))));
}

// To four vectors of sums, which stay in registers while all contributors pass by.
template <class Format>
HWY_INLINE void add_as(Format format, const WeightedBlock& block, std::size_t first, Sum& a, Sum& b,
                       Sum& c, Sum& d) {
  const Doubles doubles;
  const std::size_t bytes = hn::Lanes(doubles) * sizeof(typename Format::Word);
  const std::byte* encoded = block.encoded + first * sizeof(typename Format::Word);
  const auto weight = hn::Set(doubles, block.weight);
  look_ahead(encoded);
  a = plus_product(a, format, encoded, weight);
  b = plus_product(b, format, encoded + bytes, weight);
  c = plus_product(c, format, encoded + 2 * bytes, weight);
  d = plus_product(d, format, encoded + 3 * bytes, weight);
}

HWY_INLINE Sum plus_int4(Sum sum, const WeightedBlock& block, std::size_t first) {
  const Doubles doubles;
  const auto values = load_int4(hn::Rebind<float, Doubles>(), block.encoded, first);
  return hn::Add(sum, hn::Mul(hn::Set(doubles, block.weight), hn::PromoteTo(doubles, values)));
}

// All bits are set where a value is not finite.
template <class D>
HWY_INLINE hn::Vec<hn::RebindToUnsigned<D>> not_finite(D, hn::Vec<D> values) {
  const hn::RebindToUnsigned<D> words;
  const auto exponent = hn::Set(words, Fp32::exponent);
  const auto bits = hn::And(hn::BitCast(words, values), exponent);
  return hn::VecFromMask(words, hn::Eq(bits, exponent));
}

bool mean_here(const WeightedBlock* blocks, std::size_t count, float* out) {
  const Doubles doubles;
  const hn::Rebind<float, Doubles> floats;
  auto total = hn::Zero(doubles);  // finite as long as every sum is
  const std::size_t lanes = hn::Lanes(doubles);
  for (std::size_t first = 0; first < codec_block; first += 4 * lanes) {
    auto a = hn::Zero(doubles), b = a, c = a, d = a;
    for (const WeightedBlock* block = blocks; block != blocks + count; ++block) {
      switch (block->codec) {
        case Codec::fp32:
          add_as(Fp32{}, *block, first, a, b, c, d);
          break;
        case Codec::fp16:
          add_as(Fp16{}, *block, first, a, b, c, d);
          break;
        case Codec::bf16:
          add_as(Bf16{}, *block, first, a, b, c, d);
          break;
        case Codec::int8:
          add_as(Int8{block->scale}, *block, first, a, b, c, d);
          break;
        case Codec::int4:
          a = plus_int4(a, *block, first);
          b = plus_int4(b, *block, first + lanes);
          c = plus_int4(c, *block, first + 2 * lanes);
          d = plus_int4(d, *block, first + 3 * lanes);
          break;
        default:
          MOSHPIT_ASSERT(false);
      }
    }
    look_ahead(out + first);
    hn::StoreU(hn::DemoteTo(floats, a), floats, out + first);
    hn::StoreU(hn::DemoteTo(floats, b), floats, out + first + lanes);
    hn::StoreU(hn::DemoteTo(floats, c), floats, out + first + 2 * lanes);
    hn::StoreU(hn::DemoteTo(floats, d), floats, out + first + 3 * lanes);
    total = hn::Add(total, hn::Add(hn::Add(a, b), hn::Add(c, d)));
  }
  return hn::AllTrue(doubles, hn::IsFinite(total));
}

template <class Format>
bool is_finite_as(Format, const std::byte* encoded) {
  using Word = typename Format::Word;
  const hn::ScalableTag<Word> words;
  const auto exponent = hn::Set(words, Format::exponent);
  auto found = hn::Zero(words);
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(words)) {
    look_ahead(encoded + i * sizeof(Word));
    const auto bits = hn::And(load_bytes(words, encoded + i * sizeof(Word)), exponent);
    found = hn::Or(found, hn::VecFromMask(words, hn::Eq(bits, exponent)));
  }
  return hn::AllFalse(words, hn::MaskFromVec(found));
}

bool copy_finite_here(const std::byte* encoded, float* out) {
  const hn::ScalableTag<float> floats;
  const hn::RebindToUnsigned<decltype(floats)> words;
  auto found = hn::Zero(words);
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(floats)) {
    const auto values = load_bytes(floats, encoded + i * sizeof(float));
    look_ahead(out + i);
    hn::StoreU(values, floats, out + i);
    found = hn::Or(found, not_finite(floats, values));
  }
  return hn::AllFalse(words, hn::MaskFromVec(found));
}

void encode_here(Codec codec, const float* values, float scale, std::byte* out, float* lost) {
  switch (codec) {
    case Codec::fp32:
      return encode_as(Fp32{}, Fp32{}, values, out, lost);
    case Codec::fp16:
      return encode_as(Fp16{}, Fp16{}, values, out, lost);
    case Codec::bf16:
      return encode_as(Bf16{}, Bf16{}, values, out, lost);
    case Codec::int8:
      return encode_as(Int8{scale == 0 ? 0 : 1 / scale}, Int8{scale}, values, out, lost);
    case Codec::int4:
      return encode_int4(values, out, lost);
    default:
      MOSHPIT_ASSERT(false);
  }
}

void decode_here(Codec codec, const std::byte* encoded, float scale, float* out) {
  switch (codec) {
    case Codec::fp32:
      return decode_as(Fp32{}, encoded, out);
    case Codec::fp16:
      return decode_as(Fp16{}, encoded, out);
    case Codec::bf16:
      return decode_as(Bf16{}, encoded, out);
    case Codec::int8:
      return decode_as(Int8{scale}, encoded, out);
    case Codec::int4:
      return decode_int4(encoded, out);
    default:
      MOSHPIT_ASSERT(false);
  }
}

bool is_finite_here(Codec codec, const std::byte* encoded) {
  switch (codec) {
    case Codec::fp32:
      return is_finite_as(Fp32{}, encoded);
    case Codec::fp16:
      return is_finite_as(Fp16{}, encoded);
    case Codec::bf16:
      return is_finite_as(Bf16{}, encoded);
    case Codec::int8:
      break;
    case Codec::int4:
      return is_finite_int4(encoded);
    default:
      MOSHPIT_ASSERT(false);
  }
  return true;
}

// The bits of magnitudes have the order of the magnitudes, and what is not finite stands above all.
float sum_here(const float* values, const float* more, float* out) {
  const hn::ScalableTag<float> floats;
  const hn::RebindToSigned<decltype(floats)> integers;
  auto largest = hn::Zero(integers);
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(floats)) {
    auto sum = hn::LoadU(floats, values + i);
    if (more) {
      look_ahead(values + i);
      look_ahead(more + i);
      sum = hn::Add(sum, hn::LoadU(floats, more + i));
    }
    hn::StoreU(sum, floats, out + i);
    largest = hn::Max(largest, hn::BitCast(integers, hn::Abs(sum)));
  }
  return hn::GetLane(hn::BitCast(floats, hn::MaxOfLanes(integers, largest)));
}

void multiply_here(float factor, float* values) {
  const hn::ScalableTag<float> floats;
  for (std::size_t i = 0; i < codec_block; i += hn::Lanes(floats)) {
    const auto product = hn::Mul(hn::LoadU(floats, values + i), hn::Set(floats, factor));
    const auto absurd = hn::BitCast(floats, not_finite(floats, product));
    hn::StoreU(hn::AndNot(absurd, product), floats, values + i);
  }
}

const char* target_here() { return hwy::TargetName(HWY_TARGET); }

}  // namespace
}  // namespace HWY_NAMESPACE
}  // namespace moshpit
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace moshpit {

HWY_EXPORT(encode_here);
HWY_EXPORT(decode_here);
HWY_EXPORT(mean_here);
HWY_EXPORT(is_finite_here);
HWY_EXPORT(copy_finite_here);
HWY_EXPORT(sum_here);
HWY_EXPORT(multiply_here);
HWY_EXPORT(target_here);

void encode_block(Codec codec, const float* values, float scale, std::byte* out, float* lost) {
  HWY_DYNAMIC_DISPATCH(encode_here)(codec, values, scale, out, lost);
}

void decode_block(Codec codec, const std::byte* encoded, float scale, float* out) {
  HWY_DYNAMIC_DISPATCH(decode_here)(codec, encoded, scale, out);
}

bool mean_block(std::span<const WeightedBlock> blocks, float* out) {
  return HWY_DYNAMIC_DISPATCH(mean_here)(blocks.data(), blocks.size(), out);
}

bool is_finite_block(Codec codec, const std::byte* encoded) {
  return HWY_DYNAMIC_DISPATCH(is_finite_here)(codec, encoded);
}

bool copy_finite_block(const std::byte* encoded, float* out) {
  return HWY_DYNAMIC_DISPATCH(copy_finite_here)(encoded, out);
}

float sum_block(const float* values, const float* more, float* out) {
  return HWY_DYNAMIC_DISPATCH(sum_here)(values, more, out);
}

void multiply_block(float factor, float* values) {
  HWY_DYNAMIC_DISPATCH(multiply_here)(factor, values);
}

const char* kernel_target() { return HWY_DYNAMIC_DISPATCH(target_here)(); }

}  // namespace moshpit
#endif
