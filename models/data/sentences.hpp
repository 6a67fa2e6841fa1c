// Where the sentences of a plain text end, in many languages. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace moshpit {

// Whether the byte goes on with a character of UTF-8 that began before it.
constexpr bool is_inside_character(char byte) {
  return (static_cast<unsigned char>(byte) & 0xc0) == 0x80;
}

// Adds those of a line or paragraph in UTF-8. A sentence ends at . ! or ? (and a closing quote or
// bracket after it) before a blank, unless a small letter follows or it is the end of a title, and
// at the full stops of scripts that need no blank after them. One of more than 400 bytes is cut at
// the last blank of those, or behind them where there is none.
void add_sentences(std::string_view line, std::vector<std::string>& sentences);

}  // namespace moshpit
