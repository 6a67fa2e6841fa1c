#include "base/chunk_layout.hpp"

#include <algorithm>

namespace moshpit {
namespace {

// A small vector is still cut into this many chunks, so that every member of a usual group has
// several and sending, summing and receiving overlap.
constexpr std::size_t wanted_chunks = 64;
// 1 KiB of values: below this the header (60 to 92 bytes) would be more than a tenth of the
// traffic.
constexpr std::size_t smallest_chunk = 256;
// 126 KiB of values: the contributions to a chunk stay in the second-level cache, a frame costs
// little beside its bytes and fills two packets of 64 KiB, headers included, and at 1 MB/s it takes
// 130 ms, which the limit of silence follows (reduce/limits.hpp).
constexpr std::size_t largest_chunk = 32256;

}  // namespace

ChunkLayout::ChunkLayout(std::size_t elements)
    : elements_(elements),
      chunk_elements_(std::clamp((elements + wanted_chunks - 1) / wanted_chunks, smallest_chunk,
                                 largest_chunk)) {}

std::size_t ChunkLayout::end(std::size_t chunk) const {
  return std::min(elements_, (chunk + 1) * chunk_elements_);
}

}  // namespace moshpit
