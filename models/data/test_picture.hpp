// For tests: the smallest picture that is one.
#pragma once

#include <string_view>

namespace moshpit {

// A PNG, cut where a letter would be taken for a digit of the byte before it.
inline constexpr std::string_view grey_pixel(
    "\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\1\0\0\0\1\b\0\0\0\0:~\x9bU"
    "\0\0\0\nIDATx\xda"
    "ch\0\0\0\x82\0\x81\xda"
    "E\b;\0\0\0\0IEND\xae"
    "B`\x82",
    67);

}  // namespace moshpit
