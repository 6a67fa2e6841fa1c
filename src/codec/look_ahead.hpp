// Prefetching for the kernels. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>

namespace moshpit {

// A processor foresees by itself what is read, up to the end of a page, and hardly what is written.
// Asked for in time, a vector that no cache holds is written in three fifths of the time. Farther
// ahead is no faster, and costs where the pages are fresh (docs/internals/data-path.md).
inline constexpr std::size_t bytes_ahead = 1024;

// There need not be any memory ahead.
[[gnu::always_inline]] inline void look_ahead(const void* place, std::size_t bytes = bytes_ahead) {
  const std::uintptr_t ahead = reinterpret_cast<std::uintptr_t>(place) + bytes;
  __builtin_prefetch(reinterpret_cast<const void*>(ahead));
}

}  // namespace moshpit
