// Plain text to learn language from: documents of sentences. A file is what its bytes say, plain or
// gzip. Blank lines part documents (chapters, articles), and what is too short to learn from goes
// with the next one. Where lines are wrapped, as in most books on the net, a blank line ends a
// paragraph, and two a document. Files are foreign: every fault is one sentence.
#pragma once

#include <cstddef>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "moshpit/result.hpp"

namespace moshpit {

using Document = std::vector<std::string>;  // sentences, none empty
using Text = std::vector<Document>;         // none empty

// Reads the files that find_text_files() lists, in the order of their names.
// Errors: io if nothing is there or cannot be read; bad_data if it does not decompress, is not text
// in UTF-8 or UTF-16, has no sentence, or is beyond 1 GiB.
Result<Text> read_text(const std::filesystem::path& path);

std::size_t sentences_in(const Text& text);

// Adds what the lines hold. A sentence ends with its line or its wrapped paragraph, or within it
// (models/data/sentences.hpp).
void add_lines(std::string_view lines, Text& text);

}  // namespace moshpit
