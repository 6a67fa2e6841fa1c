#include "codec/zero_masks.hpp"

#include <array>
#include <cstring>
#include <utility>

#include "base/wide_vectors.hpp"

namespace moshpit {
namespace {

constexpr std::uint32_t word_bits = 32;
using MaskWords = std::array<std::uint32_t, Rotation::block / word_bits>;

// The usual case, for whole words. In a count, each addition would wait for the one before.
bool has_no_zero(std::span<const float> values) {
  if (values.size() % word_bits != 0) return false;
  decltype(EightFloats{} == 0) found{};
  for (std::size_t i = 0; i < values.size(); i += word_bits) {
    const UnalignedFloats* const rows = eight_at(&values[i]);
    found |= ((rows[0] == 0) | (rows[1] == 0)) | ((rows[2] == 0) | (rows[3] == 0));
  }
  return (found[0] | found[1] | found[2] | found[3] | found[4] | found[5] | found[6] | found[7]) ==
         0;
}

bool has_some_zeros(std::span<const float> values) {
  if (has_no_zero(values)) return false;
  std::uint32_t count = 0;
#pragma GCC unroll 4
  for (const float value : values) count += value == 0 ? 1 : 0;
  return count != 0 && count != values.size();
}

MaskWords mask_of(std::span<const float> block) {
  MaskWords words{};
  for (std::size_t first = 0; first < block.size(); first += word_bits) {
    const auto count = std::min(word_bits, static_cast<std::uint32_t>(block.size() - first));
    std::uint32_t word = 0;
    for (std::uint32_t i = 0; i < count; ++i) word |= (block[first + i] == 0 ? 1U : 0U) << i;
    words[first / word_bits] = word;
  }
  return words;
}

}  // namespace

void append_masks(const Stretch& stretch, std::span<const float> values, Bytes& out) {
  if (!with_wide_vectors([=] { return has_some_zeros(values); })) return;
  for (std::size_t i = 0; i < stretch.blocks(); ++i) {
    const auto block = values.subspan(i * Rotation::block, stretch.size_of_block(i));
    if (!with_wide_vectors([=] { return has_some_zeros(block); })) continue;
    const MaskWords words = with_wide_vectors([=] { return mask_of(block); });
    append_little_endian(out, static_cast<std::uint16_t>(stretch.first_block + i));
    append(out, std::as_bytes(std::span(words)));
  }
}

ByteView take_masks(const Stretch& stretch, ByteView& masks) {
  const std::size_t end = stretch.first_block + stretch.blocks();
  std::size_t size = 0;
  while (size < masks.size() && read_little_endian<std::uint16_t>(masks.subspan(size)) < end) {
    size += mask_size;
  }
  return std::exchange(masks, masks.subspan(size)).first(size);
}

void apply_masks(const Stretch& stretch, ByteView masks, float* values) {
  for (; !masks.empty(); masks = masks.subspan(mask_size)) {
    const std::size_t block = read_little_endian<std::uint16_t>(masks) - stretch.first_block;
    MaskWords words{};
    std::memcpy(words.data(), &masks[sizeof(std::uint16_t)], mask_bytes);
    with_wide_vectors([words, next = values + block * Rotation::block]() mutable {
      for (const std::uint32_t word : words) {
        for (std::uint32_t i = 0; i < word_bits; ++i) next[i] = (word >> i & 1U) != 0 ? 0 : next[i];
        next += word_bits;
      }
    });
  }
}

}  // namespace moshpit
