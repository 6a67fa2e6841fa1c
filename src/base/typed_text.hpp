// Text as people paste it and editors save it. Any thread.
#pragma once

#include <string>
#include <string_view>

namespace moshpit {

// Without the spaces, line ends and invisible characters around it.
std::string_view trimmed(std::string_view text);

// As trimmed(), and without a pair of quotes around it, which an env file leaves in a value.
std::string_view unquoted(std::string_view text);

// Changes ASCII letters only.
std::string lower_case(std::string_view text);

// The start of the text for an error message, with nothing in it that a terminal would obey.
std::string printable(std::string_view text);

// A text file's contents as UTF-8, with \n line ends and no byte order marks. UTF-16 is recognised
// by its byte order mark. The bytes of other encodings pass through, for the caller to refuse.
std::string decoded_text(std::string bytes);

}  // namespace moshpit
