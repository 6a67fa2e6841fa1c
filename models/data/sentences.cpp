#include "models/data/sentences.hpp"

#include <algorithm>
#include <span>

namespace moshpit {
namespace {

// Some hundred tokens in any script. Examples begin where sentences do: what is further behind than
// an example is long would never be seen.
constexpr std::size_t longest = 400;

// Of Chinese and Japanese, Hindi, Urdu and Arabic.
constexpr std::string_view full_stops[] = {"\u3002", "\uff01", "\uff1f", "\u0964",
                                           "\u0965", "\u06d4", "\u061f"};
// What closes with the sentence.
constexpr std::string_view closing[] = {".", "!",      "?",      "\"",     "'",      ")",
                                        "]", "\u201d", "\u2019", "\u300d", "\u300f", "\uff09"};

// Of the mark that the text begins with; 0 if it is none of these.
std::size_t size_of_mark(std::span<const std::string_view> marks, std::string_view text) {
  const auto begins = [text](std::string_view mark) { return text.starts_with(mark); };
  const auto mark = std::ranges::find_if(marks, begins);
  return mark == marks.end() ? 0 : mark->size();
}

// "Mr. Bennet" is no end of a sentence.
bool ends_with_title(std::string_view line) {
  constexpr std::string_view titles[] = {"Mr", "Mrs", "Ms", "Dr", "St", "Messrs", "Prof"};
  const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  const auto before = std::find_if_not(line.rbegin(), line.rend(), is_letter);
  const auto word = line.substr(static_cast<std::size_t>(line.rend() - before));
  return std::ranges::find(titles, word) != std::end(titles);
}

// Behind the marks at this place, and the quotes and brackets that close with them.
std::size_t after_marks(std::string_view line, std::size_t at) {
  while (true) {
    const std::string_view rest = line.substr(at);
    const std::size_t size = std::max(size_of_mark(full_stops, rest), size_of_mark(closing, rest));
    if (size == 0) return at;
    at += size;
  }
}

// Where the sentence that begins the line ends: after its mark, and what closes with it.
std::size_t end_by_marks(std::string_view line) {
  for (std::size_t at = 0; at < line.size();) {
    const char c = line[at];
    const bool is_stop = c == '.' || c == '!' || c == '?';
    const bool is_full_stop = (c & 0x80) != 0 && size_of_mark(full_stops, line.substr(at)) > 0;
    if (!is_stop && !is_full_stop) {
      ++at;
      continue;
    }
    const bool title = c == '.' && ends_with_title(line.substr(0, at));
    at = after_marks(line, at);
    if (is_full_stop) return at;
    const std::size_t next = line.find_first_not_of(' ', at);
    if (next == std::string_view::npos) return line.size();
    const bool goes_on = title || (line[next] >= 'a' && line[next] <= 'z');
    if (next > at && !goes_on) return at;
  }
  return line.size();
}

std::size_t sentence_end(std::string_view line) {
  const std::string_view beginning = line.substr(0, longest);
  const std::size_t end = end_by_marks(beginning);
  if (end < longest || line.size() == longest) return end;
  const std::size_t blank = beginning.find_last_of(" \t");
  if (blank != std::string_view::npos) return blank;
  std::size_t cut = longest;
  while (cut < line.size() && is_inside_character(line[cut])) ++cut;
  return cut;
}

}  // namespace

void add_sentences(std::string_view line, std::vector<std::string>& sentences) {
  line = line.substr(0, line.find_last_not_of(" \t\r\n") + 1);
  while (true) {
    const std::size_t begin = line.find_first_not_of(" \t\r");
    if (begin == std::string_view::npos) return;
    line.remove_prefix(begin);
    const std::size_t end = sentence_end(line);
    sentences.emplace_back(line.substr(0, end));
    line.remove_prefix(end);
  }
}

}  // namespace moshpit
