// Text that is safe to show, wherever it came from. Any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace moshpit {

// Valid UTF-8 of at most `limit` bytes. Invalid bytes become '?', and so do characters that a
// terminal obeys or that reorder a line. Text that needs none of this is returned unchanged.
std::string plain_text(std::string_view text, std::size_t limit);

}  // namespace moshpit
