// A length of time as people type it. Any thread.
#pragma once

#include <string_view>

#include "moshpit/result.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

// "90m", "1.5h", "30 days", "2w": from a second to 100 years. Error: invalid_argument.
Result<Duration> typed_duration(std::string_view text);

}  // namespace moshpit
