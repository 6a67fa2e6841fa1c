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

inline Values copy_to_offer(std::size_t size, const ValueStream& stream) {
  auto spilled = size >= SpillFile::smallest_state ? SpillFile::write(size, stream) : std::nullopt;
  return spilled ? *std::move(spilled) : Values(collected(stream, size));
}

inline Values moved_to_offer(Values values) {
  if (values.size() < SpillFile::smallest_state) return values;
  return SpillFile::write(values.size(), stream_of(values)).value_or(values);
}

}  // namespace moshpit
