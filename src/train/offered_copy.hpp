// Copies of the state that only late peers read. Those seldom come, so a large copy lies in a
// temporary file where that is possible. Any thread.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>

#include "base/spill_file.hpp"
#include "base/value_stream.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

inline Values moved_to_offer(Values values) {
  if (values.size() < SpillFile::smallest_state) return values;
  return SpillFile::write(values.size(), stream_of(values)).value_or(values);
}

}  // namespace moshpit
