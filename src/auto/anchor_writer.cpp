#include "auto/anchor_writer.hpp"

#include <algorithm>
#include <vector>
#ifdef __x86_64__
#include <xmmintrin.h>
#endif

#include "codec/chunk_packer.hpp"
#include "codec/look_ahead.hpp"

namespace moshpit {
namespace {

// An ordinary store would first read the memory that it overwrites.
void copy_past_the_cache(std::span<const float> values, float* out) {
  std::size_t done = 0;
#ifdef __x86_64__
  if (reinterpret_cast<std::uintptr_t>(out) % sizeof(__m128) == 0) {
#pragma GCC unroll 8
    for (; done + 4 <= values.size(); done += 4)
      _mm_stream_ps(out + done, _mm_loadu_ps(&values[done]));
  }
#endif
  std::ranges::copy(values.subspan(done), out + done);
}

// The unpacking has fetched the first half of the next block. Memory would idle during the sketch.
void fetch_rest_of_next_block(const float* block) {
  constexpr std::size_t line = 64;
  constexpr std::size_t bytes = Sketcher::block_size * sizeof(float);
  for (std::size_t i = bytes + 2 * bytes_ahead; i < 2 * bytes; i += line) look_ahead(block, i);
}

void show_copies_to_other_threads() {
#ifdef __x86_64__
  _mm_sfence();
#endif
}

}  // namespace

void AnchorWriter::add(const ChunkShape& shape, const PackedChunk& mean) {
  const std::vector<Stretch> stretches = stretches_of(shape);
  std::vector<ChunkUnpacker> terms;
  add_term(terms, stretches, mean, 1);
  for (const Stretch& one : stretches) {
    const std::size_t end = shape.tensors.first + one.first + one.size;
    unpack_sum(terms, one, anchor_.first(end).last(one.size), {&pending_[count_], one.size});
    count_ += one.size;
    while (count_ >= (end == out_.size() ? 1 : Sketcher::block_size)) write_block(end - count_);
  }
  show_copies_to_other_threads();
}

void AnchorWriter::write_block(std::size_t first) {
  const auto block = std::span(pending_).first(std::min(count_, Sketcher::block_size));
  copy_past_the_cache(block, &out_[first]);
  fetch_rest_of_next_block(&anchor_[first]);
  sums_[first / Sketcher::block_size] = sketcher_.sums_of(block);
  count_ -= block.size();
  std::copy_n(&pending_[block.size()], count_, pending_.begin());
}

}  // namespace moshpit
