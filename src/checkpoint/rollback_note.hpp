// The note in which a checkpoint names the rollback that it follows. Any thread.
#pragma once

#include <charconv>
#include <cstdint>

#include "moshpit/checkpoint.hpp"

namespace moshpit {

inline constexpr const char* rollback_note = "rollback";

// The number of that order; 0 if there was none. Each run counts its own orders.
inline std::uint64_t rollback_before(const Checkpoint& checkpoint, const RunId& run) {
  std::uint64_t order = 0;
  if (checkpoint.run != run) return order;
  for (const auto& [name, value] : checkpoint.notes) {
    if (name == rollback_note) std::from_chars(value.data(), value.data() + value.size(), order);
  }
  return order;
}

}  // namespace moshpit
