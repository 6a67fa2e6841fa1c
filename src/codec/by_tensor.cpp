#include "codec/by_tensor.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/codec_traits.hpp"

namespace moshpit {
namespace {

// Calls visit(length) for the part of each tensor in order, or once if the chunk is not `split`.
template <class Visit>
void for_each_part(ChunkTensors tensors, bool split, std::size_t elements, Visit visit) {
  std::size_t begin = tensors.first;
  const std::size_t end = begin + elements;
  auto next = split ? std::ranges::upper_bound(tensors.starts, begin) : tensors.starts.end();
  for (; next != tensors.starts.end() && *next < end; ++next) {
    visit(*next - begin);
    begin = *next;
  }
  visit(end - begin);
}

// Removes the first items and returns them. An optional span that is empty gives none.
template <class Item>
std::span<Item> take_front(std::span<Item>& items, std::size_t count) {
  if (items.empty()) return {};
  MOSHPIT_ASSERT(count <= items.size());
  return std::exchange(items, items.subspan(count)).first(count);
}

}  // namespace

std::size_t encoded_size(ChunkTensors tensors, Codec codec, std::size_t elements) {
  std::size_t size = 0;
  for_each_part(tensors, has_scales(codec), elements,
                [&](std::size_t length) { size += encoded_size(codec, length); });
  return size;
}

bool encode(ChunkTensors tensors, Codec codec, std::span<const float> values,
            std::span<std::byte> out, std::span<float> lost, std::span<const float> more) {
  bool finite = true;
  for_each_part(tensors, has_scales(codec), values.size(), [&](std::size_t length) {
    const auto bytes = take_front(out, encoded_size(codec, length));
    finite = finite && encode(codec, take_front(values, length), bytes, take_front(lost, length),
                              take_front(more, length));
  });
  return finite;
}

void decode(ChunkTensors tensors, Codec codec, ByteView encoded, std::span<float> out) {
  for_each_part(tensors, has_scales(codec), out.size(), [&](std::size_t length) {
    const ByteView bytes = take_front(encoded, encoded_size(codec, length));
    decode(codec, bytes, length, 0, take_front(out, length));
  });
}

bool weighted_sum(ChunkTensors tensors, std::span<const WeightedChunk> chunks,
                  std::span<float> out) {
  const bool split = std::ranges::any_of(chunks, has_scales, &WeightedChunk::codec);
  if (!split || tensors.starts.empty()) return weighted_sum(chunks, out);
  std::vector<WeightedChunk> rest(chunks.begin(), chunks.end());
  std::vector<WeightedChunk> parts = rest;
  bool finite = true;
  for_each_part(tensors, split, out.size(), [&](std::size_t length) {
    for (std::size_t i = 0; i < parts.size(); ++i) {
      parts[i].encoded = take_front(rest[i].encoded, encoded_size(rest[i].codec, length));
    }
    finite = weighted_sum(parts, take_front(out, length)) && finite;
  });
  return finite;
}

bool all_finite(ChunkTensors tensors, Codec codec, ByteView encoded, std::size_t elements) {
  bool finite = true;
  for_each_part(tensors, has_scales(codec), elements, [&](std::size_t length) {
    finite = finite && all_finite(codec, take_front(encoded, encoded_size(codec, length)), length);
  });
  return finite;
}

}  // namespace moshpit
