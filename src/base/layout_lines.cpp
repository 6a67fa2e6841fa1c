#include "base/layout_lines.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <optional>
#include <utility>

namespace moshpit {
namespace {

// More than any file holds, and so small that no size in bytes overflows.
constexpr std::uint64_t most_elements = std::uint64_t{1} << 48;

// Removes the text up to the separator, and returns it.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view taken = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(taken.size() + 1, text.size()));
  return taken;
}

bool read_shape(std::string_view text, LayoutLine& line) {
  while (!text.empty()) {
    std::string_view number = take_until(text, ',');
    if (number.starts_with(' ')) number.remove_prefix(1);
    std::uint64_t size = 0;
    const auto [end, problem] = std::from_chars(number.begin(), number.end(), size);
    if (problem != std::errc() || end != number.end()) return false;
    if (size > most_elements / std::max<std::uint64_t>(line.elements, 1)) return false;
    line.shape.push_back(size);
    line.elements *= size;
  }
  return true;
}

// "KIND NAME [SHAPE] DETAIL". A name from LibTorch may contain spaces.
std::optional<LayoutLine> parse_line(std::string_view text) {
  LayoutLine line;
  line.kind = take_until(text, ' ');
  const std::size_t open = text.rfind(" [");
  const std::size_t close = text.find(']', open);
  if (close == std::string_view::npos) return std::nullopt;
  line.name = text.substr(0, open);
  line.detail = text.substr(std::min(close + 2, text.size()));
  if (!read_shape(text.substr(open + 2, close - open - 2), line)) return std::nullopt;
  return line;
}

std::string percent_decoded(std::string_view text) {
  std::string decoded(take_until(text, '%'));
  while (!text.empty()) {
    const std::string_view piece = take_until(text, '%');
    const std::string_view code = piece.substr(0, 2);
    unsigned byte = '%';
    const char* const rest = std::from_chars(code.begin(), code.end(), byte, 16).ptr;
    decoded += static_cast<char>(byte);
    decoded.append(rest, piece.end());
  }
  return decoded;
}

}  // namespace

Result<ParsedLayout> parse_layout(std::string_view text) {
  ParsedLayout layout;
  while (!text.empty()) {
    const std::string_view raw = take_until(text, '\n');
    auto line = parse_line(raw);
    if (!line) {
      return Error(ErrorCode::incompatible,
                   fmt::format("The checkpoint's layout has the line '{:.200}', which describes no "
                               "PyTorch tensor. Resume it with the program that trained it.",
                               raw));
    }
    // Both begin with a parameter, and only Python gives it a dtype.
    if (layout.lines.empty()) layout.is_from_python = !line->detail.empty();
    if (layout.is_from_python) {
      line->name = percent_decoded(line->name);
      line->detail = percent_decoded(line->detail);
    }
    layout.lines.push_back(*std::move(line));
  }
  return layout;
}

}  // namespace moshpit
