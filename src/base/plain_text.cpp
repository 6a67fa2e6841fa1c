#include "base/plain_text.hpp"

#include <array>
#include <bit>
#include <cstdint>

namespace moshpit {
namespace {

bool is_plain_character(std::uint32_t code) {
  const auto within = [code](std::uint32_t first, std::uint32_t last) {
    return code >= first && code <= last;
  };
  const bool is_control = code < ' ' || within(0x7f, 0x9f);
  const bool breaks_or_reorders = within(0x2028, 0x202e) || within(0x2066, 0x2069);
  const bool is_no_character = within(0xd800, 0xdfff) || code > 0x10ffff;
  return !is_control && !breaks_or_reorders && !is_no_character;
}

// The bytes of the first character, or 0 if it is not plain. Requires: the text is not empty.
std::size_t plain_character_length(std::string_view text) {
  constexpr std::array<std::uint32_t, 5> least_of_length{0, 0, 0x80, 0x800, 0x10000};
  const auto first = static_cast<std::uint8_t>(text.front());
  const auto length = static_cast<std::size_t>(std::countl_one(first));
  if (length == 0) return is_plain_character(first) ? 1 : 0;
  if (length == 1 || length >= least_of_length.size() || length > text.size()) return 0;
  std::uint32_t code = first & (0x7fU >> length);
  for (const char next : text.substr(1, length - 1)) {
    const auto byte = static_cast<std::uint8_t>(next);
    if (std::countl_one(byte) != 1) return 0;
    code = code << 6 | (byte & 0x3fU);
  }
  return code >= least_of_length[length] && is_plain_character(code) ? length : 0;
}

}  // namespace

std::string plain_text(std::string_view text, std::size_t limit) {
  std::string plain;
  while (!text.empty()) {
    const std::size_t length = plain_character_length(text);
    const std::string_view character = length > 0 ? text.substr(0, length) : "?";
    if (plain.size() + character.size() > limit) break;
    plain += character;
    text.remove_prefix(character.size());
  }
  return plain;
}

}  // namespace moshpit
