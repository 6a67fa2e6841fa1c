#include "codec/chunk_packer.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/codec_traits.hpp"
#include "base/norms.hpp"
#include "base/wide_vectors.hpp"
#include "codec/few_bits.hpp"
#include "codec/zero_masks.hpp"

namespace moshpit {
namespace {

std::size_t packed_size(Codec codec, const Stretch& stretch) {
  const std::size_t count = stretch.padded();
  return has_few_bits(codec) ? few_bits_size(codec, count) : encoded_size(codec, count);
}

bool rotate_and_encode(const Rotation& rotation, Codec codec, std::span<const float> values,
                       std::span<std::byte> out) {
  StretchValues room;  // NOLINT(*-member-init): it is written before it is read
  const std::span<float> rotated = std::span<float>(room).first(Rotation::padded(values.size()));
  std::fill(std::ranges::copy(values, rotated.begin()).out, rotated.end(), 0.0F);
  rotation.forward(rotated);
  return encode(codec, rotated, out.last(encoded_size(codec, rotated.size())));
}

// The values at the front of a stretch for which Rotation has a quick way.
std::size_t quick_part(Codec codec, const Stretch& stretch) {
  return codec == Codec::int1 ? stretch.size - stretch.size % Rotation::block : 0;
}

struct PackedStretch {
  const Stretch& place;
  WeightedChunk values;
  ByteView masks;
  std::span<const Magnifier::Value> magnified;
};

void unpack_any_stretch(const PackedStretch& packed, const Rotation& rotation,
                        std::span<const float> from, std::span<float> out) {
  const auto& [codec, encoded, weight] = packed.values;
  const auto factor = static_cast<float>(weight);
  const std::size_t quick = quick_part(codec, packed.place);
  StretchValues room;  // NOLINT(*-member-init): it is written before it is read
  const auto values = std::span<float>(room).first(packed.place.blocks() * Rotation::block);
  rotation.inverse_of_int1(encoded.data(), 1, nullptr, values.first(quick));
  const std::span<float> rest = values.first(packed.place.padded()).subspan(quick);
  decode(codec, encoded.subspan(encoded_size(codec, quick)), rest.size(), 0, rest);
  rotation.inverse(rest);
  std::ranges::fill(values.subspan(out.size()), 0.0F);
  apply_masks(packed.place, packed.masks, values.data());
  for (const Magnifier::Value& one : packed.magnified) values[one.place] /= one.factor;
  static constexpr StretchValues zeros{};
  with_wide_vectors([=, start = from.empty() ? zeros.data() : from.data()] {
    for (std::size_t i = 0; i < out.size(); ++i) out[i] = start[i] + factor * values[i];
  });
}

[[gnu::always_inline]] inline void unpack_stretch(const PackedStretch& packed,
                                                  const Rotation& rotation,
                                                  std::span<const float> from,
                                                  std::span<float> out) {
  const auto& [codec, encoded, weight] = packed.values;
  if (quick_part(codec, packed.place) < out.size() || !packed.masks.empty() ||
      !packed.magnified.empty()) {
    return unpack_any_stretch(packed, rotation, from, out);
  }
  rotation.inverse_of_int1(encoded.data(), static_cast<float>(weight),
                           from.empty() ? nullptr : from.data(), out);
}

}  // namespace

std::size_t size_without_masks(std::span<const Stretch> stretches, Codec codec) {
  std::size_t size = seed_size;
  for (const Stretch& one : stretches) size += packed_size(codec, one);
  return size;
}

ChunkTail tail_of(std::span<const Stretch> stretches, Codec codec, ByteView chunk) {
  ByteView rest = chunk.subspan(size_without_masks(stretches, codec));
  if (rest.empty()) return {};
  auto magnified = take_magnified(rest, stretches.back().first + stretches.back().size);
  return {std::move(magnified).value_or(std::vector<Magnified>()), rest};
}

ChunkPacker::ChunkPacker(std::span<const Stretch> stretches, Codec codec, std::uint32_t seed,
                         std::vector<Magnified> magnified)
    : rotation_(seed), codec_(codec) {
  MOSHPIT_ASSERT(has_scales(codec));
  append_little_endian(bytes_, seed);
  bytes_.resize(size_without_masks(stretches, codec));
  append_magnified(magnified, bytes_);
  magnifier_ = Magnifier(std::move(magnified));
}

bool ChunkPacker::add(const Stretch& stretch, std::span<const float> values, const float* source) {
  StretchValues room;  // NOLINT(*-member-init): it is written before it is read
  magnifier_.go_to(stretch);
  values = magnifier_.magnify(values, room);
  const auto out = std::span(bytes_).subspan(end_, packed_size(codec_, stretch));
  const std::size_t quick = quick_part(codec_, stretch);
  const auto rest = rotation_.forward_to_int1(values.first(quick), out.data(), source)
                        ? values.subspan(quick)
                        : values;
  if (!rest.empty() && !rotate_and_encode(rotation_, codec_, rest, out)) return false;
  latest_ = stretch;
  begin_ = std::exchange(end_, end_ + out.size());
  masks_ = bytes_.size();
  append_masks(stretch, values, bytes_);
  return true;
}

double ChunkPacker::product_with_latest(std::span<const float> values) const {
  if (quick_part(codec_, latest_) < latest_.size) {
    StretchValues room;  // NOLINT(*-member-init): it is written before it is read
    const std::span<float> rounded = std::span<float>(room).first(values.size());
    unpack_latest(1, {}, rounded);
    for (const auto& [place, factor] : magnifier_.values()) rounded[place] *= factor;
    return quick_dot(values, rounded);
  }
  // With the scale of the least error, that is the squared length of the rounded blocks.
  double squares = 0;
  for (std::size_t at = begin_; at < end_; at += few_bits_size(codec_, few_bits_block)) {
    const double length = double{load_few_bits_scale(&bytes_[at])} * Rotation::block;
    squares += length * length;
  }
  return squares;
}

// The codecs with more bits round to the nearest, which shortens nothing.
void ChunkPacker::lengthen(std::span<const float> values) {
  if (!has_few_bits(codec_)) return;
  StretchValues room;  // NOLINT(*-member-init): it is written before it is read
  values = magnifier_.magnify(values, room);
  const double product = product_with_latest(values);
  const auto factor = static_cast<float>(product > 0 ? quick_dot(values, values) / product : 1);
  for (std::size_t at = begin_; at < end_; at += few_bits_size(codec_, few_bits_block)) {
    store_few_bits_scale(codec_, factor * load_few_bits_scale(&bytes_[at]), &bytes_[at]);
  }
}

void ChunkPacker::unpack_latest(double factor, std::span<const float> from,
                                std::span<float> out) const {
  const ByteView all = bytes_;
  const WeightedChunk values{codec_, all.first(end_).subspan(begin_), factor};
  unpack_stretch({latest_, values, all.subspan(masks_), magnifier_.values()}, rotation_, from, out);
}

PackedChunk ChunkPacker::finish() { return {codec_, SharedBytes(std::move(bytes_))}; }

ChunkUnpacker::ChunkUnpacker(std::span<const Stretch> stretches, const WeightedChunk& chunk)
    : rotation_(read_little_endian<std::uint32_t>(chunk.encoded)),
      rest_{chunk.codec, chunk.encoded.subspan(seed_size), chunk.weight} {
  ChunkTail tail = tail_of(stretches, chunk.codec, chunk.encoded);
  magnifier_ = Magnifier(std::move(tail.magnified));
  masks_ = tail.masks;
}

void ChunkUnpacker::next(const Stretch& stretch, std::span<const float> from,
                         std::span<float> out) {
  const ByteView own = rest_.encoded.first(packed_size(rest_.codec, stretch));
  rest_.encoded = rest_.encoded.subspan(own.size());
  const ByteView masks = masks_.empty() ? masks_ : take_masks(stretch, masks_);
  magnifier_.go_to(stretch);
  unpack_stretch({stretch, {rest_.codec, own, rest_.weight}, masks, magnifier_.values()}, rotation_,
                 from, out);
}

void add_term(std::vector<ChunkUnpacker>& terms, std::span<const Stretch> stretches,
              const PackedChunk& chunk, double weight) {
  if (chunk.bytes.empty()) return;
  terms.emplace_back(stretches, WeightedChunk{chunk.codec, chunk.bytes.view(), weight});
}

void unpack_sum(std::span<ChunkUnpacker> terms, const Stretch& stretch, std::span<const float> from,
                std::span<float> out) {
  if (terms.empty()) std::fill(std::ranges::copy(from, out.begin()).out, out.end(), 0.0F);
  for (ChunkUnpacker& term : terms) term.next(stretch, std::exchange(from, out), out);
}

}  // namespace moshpit
