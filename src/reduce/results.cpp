#include "reduce/results.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/spare_memory.hpp"
#include "codec/codec.hpp"
#include "reduce/chunk_values.hpp"

namespace moshpit {

Results::Results(Codec codec, const ChunkLayout& layout, std::vector<std::size_t> tensor_starts)
    : codec_(codec),
      layout_(layout),
      tensor_starts_(std::move(tensor_starts)),
      headers_(layout.count()) {
  if (!in_place()) encoded_.resize(layout.count());
}

void Results::make_room(Values spare) {
  means_ = SharedDraft(layout_.elements(), std::move(spare));
}

bool Results::keep(const ChunkView& result, Bytes frame) {
  const bool weightless = result.header.weight == 0;
  const bool sound = weightless || take_values(result, std::move(frame));
  if (sound) headers_[result.header.chunk] = result.header;
  return sound;
}

bool Results::take_values(const ChunkView& result, Bytes frame) {
  const ChunkHeader& header = result.header;
  if (in_place()) {
    const bool finite = copy_finite(result.values, place_of(header.chunk));
    give_memory(std::move(frame));
    return finite;
  }
  if (!all_finite(tensors(header.chunk), codec_, result.values, header.elements)) return false;
  encoded_[header.chunk] = SharedBytes(std::move(frame));
  return true;
}

std::span<float> Results::room_for_mean(std::size_t chunk) {
  if (in_place()) return place_of(chunk);
  mean_.resize(layout_.size(chunk));
  return mean_;
}

void Results::keep_mean(const ChunkHeader& header, std::span<float> lost) {
  headers_[header.chunk] = header;
  if (header.weight == 0 || in_place()) return;
  encoded_[header.chunk] = SharedBytes(encode_chunk(header, mean_, lost, tensors(header.chunk)));
}

Frame Results::frame(std::size_t chunk) const {
  const ChunkHeader& result = header(chunk);
  if (result.weight == 0) return encode_chunk(result, {});
  if (!in_place()) return Frame({}, encoded_[chunk]);
  return fp32_frame(result, means_.values(), layout_.begin(chunk), layout_.size(chunk));
}

// They take it with the last of them.
Values Results::put_into(Values before, std::size_t chunk) {
  MOSHPIT_ASSERT(before.size() == layout_.elements());
  if (header(chunk).weight == 0) {
    const std::span<const float> old = before;
    std::ranges::copy(old.subspan(layout_.begin(chunk), layout_.size(chunk)),
                      place_of(chunk).begin());
  } else if (!in_place()) {
    decode_values(*decode_chunk(encoded_[chunk].view()), place_of(chunk), tensors(chunk));
  }
  if (chunk + 1 < layout_.count()) return before;
  Values after = means_.values();
  if (!in_place()) means_ = SharedDraft();  // nothing is answered from there
  return after;
}

}  // namespace moshpit
