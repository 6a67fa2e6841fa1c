// The chunks of a vector, as an averaging step has left them. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

#include "moshpit/peer.hpp"

namespace moshpit {

// A loop for each outcome, which does not ask for it again: those can be vectorised.
template <ChunkOutcome chunk, class Function>
void for_each_of_chunk(std::size_t begin, std::size_t end, Function function) {
  for (std::size_t i = begin; i < end; ++i) function(i, chunk);
}

// Calls function(i, chunk) for each element i of [begin, begin + size), with what became of its
// chunk. One division a chunk: one an element would take as long as all the rest.
template <class Function>
void for_each_element(const StepOutcome& outcome, std::size_t begin, std::size_t size,
                      Function function) {
  const std::size_t end = begin + size;
  while (begin < end) {
    const std::size_t number = begin / outcome.chunk_elements;
    const std::size_t chunk_end = std::min(end, (number + 1) * outcome.chunk_elements);
    switch (outcome.chunks[number]) {
      case ChunkOutcome::kept:
        for_each_of_chunk<ChunkOutcome::kept>(begin, chunk_end, function);
        break;
      case ChunkOutcome::averaged:
        for_each_of_chunk<ChunkOutcome::averaged>(begin, chunk_end, function);
        break;
      case ChunkOutcome::left_out:
        for_each_of_chunk<ChunkOutcome::left_out>(begin, chunk_end, function);
        break;
    }
    begin = chunk_end;
  }
}

}  // namespace moshpit
