// The values of a chunk in and out of its frame. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "base/bytes.hpp"
#include "base/spare_memory.hpp"
#include "codec/by_tensor.hpp"
#include "wire/chunk.hpp"
#include "wire/frame.hpp"

namespace moshpit {

// The frame of a chunk of so many values, with room for them behind the header.
inline Bytes room_for_chunk(ChunkHeader header, std::size_t elements, ChunkTensors tensors = {}) {
  header.elements = static_cast<std::uint32_t>(elements);
  const Bytes begin = chunk_frame(header);
  const std::size_t bytes = encoded_size(tensors, header.codec, elements);
  Bytes frame = take_memory(begin.size() + bytes);
  frame.resize(begin.size() + bytes);
  std::ranges::copy(begin, frame.begin());
  return frame;
}

// By the header's codec; its number of elements is filled in. `lost` and `more` are those of
// encode(). Nothing if a value is not finite.
inline std::optional<Bytes> encode_finite_chunk(const ChunkHeader& header,
                                                std::span<const float> values,
                                                std::span<float> lost = {},
                                                std::span<const float> more = {},
                                                ChunkTensors tensors = {}) {
  Bytes frame = room_for_chunk(header, values.size(), tensors);
  const auto encoded = std::span(frame).last(encoded_size(tensors, header.codec, values.size()));
  if (!encode(tensors, header.codec, values, encoded, lost, more)) return std::nullopt;
  return frame;
}

// The same; what is not finite is sent so that everybody sees it: as values of which none is.
inline Bytes encode_chunk(const ChunkHeader& header, std::span<const float> values,
                          std::span<float> lost = {}, ChunkTensors tensors = {}) {
  if (auto frame = encode_finite_chunk(header, values, lost, {}, tensors)) return *std::move(frame);
  Bytes frame = room_for_chunk(header, values.size(), tensors);
  std::ranges::fill(std::span(frame).last(encoded_size(tensors, header.codec, values.size())),
                    std::byte{0xff});
  std::ranges::fill(lost, 0.0f);
  return frame;
}

// The same for fp32, where the values are sent from where they lie: so many from the first-th on.
inline Frame fp32_frame(ChunkHeader header, const Values& values, std::size_t first,
                        std::size_t count) {
  header.elements = static_cast<std::uint32_t>(count);
  return {chunk_frame(header), SharedBytes(values, first, count)};
}

// Whether there are as many bytes as its elements need.
inline bool is_whole(const ChunkView& chunk, ChunkTensors tensors = {}) {
  return chunk.values.size() == encoded_size(tensors, chunk.header.codec, chunk.header.elements);
}

// Requires: is_whole(), and room for all elements.
inline void decode_values(const ChunkView& chunk, std::span<float> out, ChunkTensors tensors = {}) {
  decode(tensors, chunk.header.codec, chunk.values, out.first(chunk.header.elements));
}

}  // namespace moshpit
