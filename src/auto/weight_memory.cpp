#include "auto/weight_memory.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/assert.hpp"
#include "base/codec_traits.hpp"
#include "base/random.hpp"
#include "base/wide_vectors.hpp"
#include "codec/codec.hpp"
#include "codec/look_ahead.hpp"

namespace moshpit {
namespace {

using Dimension = TensorView::Dimension;

// The fewest dimensions that visit the same places in the same order, and at least one.
std::vector<Dimension> merged(std::span<const Dimension> dimensions) {
  std::vector<Dimension> few{{1, 1}};
  for (const Dimension& one : dimensions) {
    if (one.size == 1) continue;
    if (few.back().size == 1 || few.back().stride == one.size * one.stride) {
      few.back() = {few.back().size * one.size, one.stride};
    } else {
      few.push_back(one);
    }
  }
  return few;
}

bool is_contiguous(const TensorView& tensor) {
  return tensor.dimensions.size() == 1 && tensor.dimensions[0].stride == 1;
}

std::span<std::byte> contiguous_bytes(const TensorView& tensor, std::size_t first,
                                      std::size_t count) {
  return {static_cast<std::byte*>(tensor.data) + encoded_size(tensor.type, first),
          encoded_size(tensor.type, count)};
}

enum class CopyWay : std::uint8_t { gather, scatter };

template <std::size_t width>
void copy_rows(const TensorView& tensor, std::size_t first, std::span<std::byte> flat,
               CopyWay way) {
  const std::vector<Dimension>& dimensions = tensor.dimensions;
  std::vector<std::size_t> index(dimensions.size());
  std::size_t offset = 0;
  for (std::size_t i = index.size(); i-- > 0; first /= dimensions[i].size) {
    index[i] = first % dimensions[i].size;
    offset += index[i] * dimensions[i].stride;
  }
  auto* const data = static_cast<std::byte*>(tensor.data);
  const Dimension row = dimensions.back();
  while (!flat.empty()) {
    const std::size_t count = std::min(row.size - index.back(), flat.size() / width);
    for (std::size_t i = 0; i < count; ++i, offset += row.stride) {
      if (way == CopyWay::gather) std::memcpy(&flat[i * width], data + offset * width, width);
      if (way == CopyWay::scatter) std::memcpy(data + offset * width, &flat[i * width], width);
    }
    flat = flat.subspan(count * width);
    index.back() += count;
    for (std::size_t i = index.size() - 1; i > 0 && index[i] == dimensions[i].size; --i) {
      offset += dimensions[i - 1].stride - std::exchange(index[i], 0) * dimensions[i].stride;
      ++index[i - 1];
    }
  }
}

// Between the tensor and consecutive values of its own type.
void copy_elements(const TensorView& tensor, std::size_t first, std::span<std::byte> flat,
                   CopyWay way) {
  if (tensor.type == Codec::fp32) return copy_rows<sizeof(float)>(tensor, first, flat, way);
  copy_rows<sizeof(std::uint16_t)>(tensor, first, flat, way);
}

// Null for other tensors.
std::uint16_t* contiguous_bf16(const TensorView& tensor) {
  const bool is_such = tensor.type == Codec::bf16 && is_contiguous(tensor);
  return is_such ? static_cast<std::uint16_t*>(tensor.data) : nullptr;
}

void read_tensor(const TensorView& tensor, std::size_t first, std::span<float> out) {
  if (const auto* halves = contiguous_bf16(tensor)) return widen_bf16(halves + first, out);
  if (is_contiguous(tensor)) {
    return decode(tensor.type, contiguous_bytes(tensor, first, out.size()), out.size(), 0, out);
  }
  Bytes flat(encoded_size(tensor.type, out.size()));
  copy_elements(tensor, first, flat, CopyWay::gather);
  decode(tensor.type, flat, out.size(), 0, out);
}

void write_floats(const TensorView& tensor, std::size_t first, std::span<float> values) {
  const std::span<std::byte> flat = std::as_writable_bytes(values);
  if (!is_contiguous(tensor)) return copy_elements(tensor, first, flat, CopyWay::scatter);
  const std::span<std::byte> own = contiguous_bytes(tensor, first, values.size());
  if (own.data() != flat.data()) std::ranges::copy(flat, own.begin());
}

void write_halves(const TensorView& tensor, std::size_t first, std::span<const float> values) {
  if (is_contiguous(tensor)) {
    encode(tensor.type, values, contiguous_bytes(tensor, first, values.size()));
    return;
  }
  Bytes flat(encoded_size(tensor.type, values.size()));
  if (encode(tensor.type, values, flat)) copy_elements(tensor, first, flat, CopyWay::scatter);
}

// Calls store(index, the bits of the rounded float).
template <class Store>
void round_at_random(std::span<const float> values, Codec type, std::uint64_t draw, Store store) {
  // 2^16 over the golden ratio, so that neighbours get very different thresholds.
  constexpr std::uint32_t spread = 40503;
  const std::uint32_t dropped = type == Codec::bf16 ? 0xffff : 0x1fff;
  with_wide_vectors([=] {
    auto threshold = static_cast<std::uint32_t>(draw);
    for (std::size_t i = 0; i < values.size(); ++i, threshold += spread) {
      store(i, (std::bit_cast<std::uint32_t>(values[i]) + (threshold & dropped)) & ~dropped);
    }
  });
}

void write_at_random(const TensorView& tensor, std::size_t first, std::span<float> values,
                     std::uint64_t draw) {
  if (auto* const halves = contiguous_bf16(tensor))
    return round_to_bf16(values, draw, halves + first);
  round_at_random(values, tensor.type, draw, [=](std::size_t i, std::uint32_t bits) {
    values[i] = std::bit_cast<float>(bits);
  });
  write_halves(tensor, first, values);
}

}  // namespace

void widen_bf16(const std::uint16_t* halves, std::span<float> out) {
  with_wide_vectors([=] {
    for (std::size_t i = 0; i < out.size(); ++i)
      out[i] = std::bit_cast<float>(std::uint32_t{halves[i]} << 16U);
  });
  constexpr std::size_t line = 64;
  for (std::size_t i = 0; i < bytes_ahead; i += line) look_ahead(halves + out.size(), i);
}

void round_to_bf16(std::span<const float> values, std::uint64_t draw, std::uint16_t* halves) {
  round_at_random(values, Codec::bf16, draw, [=](std::size_t i, std::uint32_t bits) {
    halves[i] = static_cast<std::uint16_t>(bits >> 16U);
  });
}

WeightMemory::WeightMemory(std::vector<TensorView> tensors) : tensors_(std::move(tensors)) {
  for (TensorView& tensor : tensors_) {
    MOSHPIT_ASSERT(!has_scales(tensor.type));
    tensor.dimensions = merged(tensor.dimensions);
    std::size_t size = 1;
    for (const Dimension& one : tensor.dimensions) size *= one.size;
    starts_.push_back(starts_.back() + size);
  }
}

WeightMemory WeightMemory::of_floats(const std::vector<std::span<float>>& pieces) {
  std::vector<TensorView> tensors;
  tensors.reserve(pieces.size());
  for (const std::span<float> piece : pieces) {
    tensors.push_back({piece.data(), Codec::fp32, {{piece.size(), 1}}});
  }
  return WeightMemory(std::move(tensors));
}

// Calls visit(tensor, offset in the tensor, its part of the values).
template <class Visit>
void WeightMemory::for_each_tensor(std::size_t first, std::span<float> values, Visit visit) const {
  MOSHPIT_ASSERT(first + values.size() <= starts_.back());
  while (!values.empty()) {
    const auto end = std::ranges::upper_bound(starts_, first);
    const auto tensor = static_cast<std::size_t>(end - starts_.begin()) - 1;
    const std::size_t count = std::min(values.size(), *end - first);
    visit(tensors_[tensor], first - starts_[tensor], values.first(count));
    values = values.subspan(count);
    first += count;
  }
}

void* WeightMemory::contiguous_at(std::size_t first, std::size_t count, Codec type) const {
  const auto end = std::ranges::upper_bound(starts_, first);
  const TensorView& one = tensors_[static_cast<std::size_t>(end - starts_.begin()) - 1];
  if (one.type != type || !is_contiguous(one) || first + count > *end) return nullptr;
  return contiguous_bytes(one, first - end[-1], count).data();
}

float* WeightMemory::floats_at(std::size_t first, std::size_t count) const {
  return static_cast<float*>(contiguous_at(first, count, Codec::fp32));
}

std::uint16_t* WeightMemory::bf16_at(std::size_t first, std::size_t count) const {
  return static_cast<std::uint16_t*>(contiguous_at(first, count, Codec::bf16));
}

std::span<float> WeightMemory::read(std::size_t first, std::span<float> room) const {
  if (float* const own = floats_at(first, room.size())) return {own, room.size()};
  for_each_tensor(first, room, read_tensor);
  return room;
}

Values WeightMemory::copy(Range range) const {
  return Values::written(range.size(), {}, [&](std::span<float> out) {
    for_each_tensor(range.begin, out, read_tensor);
  });
}

void WeightMemory::write(std::size_t first, std::span<float> values,
                         std::optional<std::uint64_t> seed) const {
  Random random(seed.value_or(0));
  for_each_tensor(first, values, [&](const TensorView& one, std::size_t at, std::span<float> part) {
    if (one.type == Codec::fp32) return write_floats(one, at, part);
    if (seed) return write_at_random(one, at, part, random.next());
    write_halves(one, at, part);
  });
}

}  // namespace moshpit
