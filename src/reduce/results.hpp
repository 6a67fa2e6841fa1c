// Results: what the chunks of a round have come to at one member. Pure.
//
// The means of fp32 lie where they are wanted in the end: in the vector that takes the place of the
// one that came in. Those of other codecs lie as their authors encoded them, and are read into that
// vector in the end. Both go to whoever lacks them from where they lie.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "base/shared_bytes.hpp"
#include "base/shared_draft.hpp"
#include "codec/by_tensor.hpp"
#include "reduce/partition.hpp"
#include "wire/chunk.hpp"
#include "wire/frame.hpp"

namespace moshpit {

class Results {
 public:
  Results(Codec codec, const ChunkLayout& layout, std::vector<std::size_t> tensor_starts = {});

  ChunkTensors tensors(std::size_t chunk) const { return {tensor_starts_, layout_.begin(chunk)}; }

  // Where the vector is made that the round ends with: in the memory of the spare values, if it can
  // serve again. fp32 needs it before the first mean, other codecs before put_into().
  void make_room(Values spare);
  bool in_place() const { return codec_ == Codec::fp32; }

  // Of its author, in the frame that it came in. False, and nothing is kept, if its values are not
  // finite. Requires: as many values as the chunk has and its codec needs, or none and no weight.
  bool keep(const ChunkView& result, Bytes frame);

  // Where this member, if it is the author, puts the mean of the chunk before it keeps it. Good for
  // one chunk at a time.
  std::span<float> room_for_mean(std::size_t chunk);
  // That mean; without any weight there is none. What its codec loses goes to `lost`, if it has any
  // room.
  void keep_mean(const ChunkHeader& header, std::span<float> lost);

  // Of a result whose values a PackedRound keeps.
  void keep_header(const ChunkHeader& header) { headers_[header.chunk] = header; }

  bool has(std::size_t chunk) const { return headers_[chunk].has_value(); }
  // Requires, as all below: it is here.
  const ChunkHeader& header(std::size_t chunk) const { return *headers_[chunk]; }
  Frame frame(std::size_t chunk) const;

  // The vector in which the means lie, as long as others are answered from there.
  Values held() const { return means_.values(); }

  // What came in, with the mean of this chunk in place of what it is the mean of. Requires: all are
  // here, and the chunks are put in from the first to the last.
  Values put_into(Values before, std::size_t chunk);

 private:
  bool take_values(const ChunkView& result, Bytes frame);
  std::span<float> place_of(std::size_t chunk) const {
    return means_.part(layout_.begin(chunk), layout_.size(chunk));
  }

  Codec codec_;
  ChunkLayout layout_;
  std::vector<std::size_t> tensor_starts_;  // a copy: a finished round outlives its vector
  std::vector<std::optional<ChunkHeader>> headers_;
  SharedDraft means_;                 // in their place
  std::vector<SharedBytes> encoded_;  // or at first as they were encoded
  std::vector<float> mean_;           // that is encoded next
};

}  // namespace moshpit
