#include "base/typed_text.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <utility>

namespace moshpit {
namespace {

constexpr std::string_view byte_order_mark = "\ufeff";

// Web pages and chats add the no-break and zero-width spaces.
constexpr std::array<std::string_view, 8> blanks{" ",      "\t",     "\r",     "\n",
                                                 "\u00a0", "\u202f", "\u200b", byte_order_mark};

constexpr std::array<std::pair<std::string_view, std::string_view>, 4> quotes{
    {{"\"", "\""}, {"'", "'"}, {"\u201c", "\u201d"}, {"\u2018", "\u2019"}}};

void append_utf8(std::string& text, std::uint32_t code) {
  constexpr std::array<std::uint32_t, 4> lead{0x00, 0xc0, 0xe0, 0xf0};
  const std::size_t following = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  text += static_cast<char>(lead.at(following) | code >> (6 * following));
  for (std::size_t i = following; i-- > 0;) {
    text += static_cast<char>(0x80 | (code >> (6 * i) & 0x3f));
  }
}

// Nothing if the bytes are not valid UTF-16 with a byte order mark.
std::optional<std::string> from_utf16(std::string_view bytes) {
  const bool is_big_endian = bytes.starts_with("\xfe\xff");
  if ((!is_big_endian && !bytes.starts_with("\xff\xfe")) || bytes.size() % 2 != 0) return {};
  const auto unit_at = [&](std::size_t at) -> std::uint32_t {
    const std::uint32_t first = static_cast<unsigned char>(bytes[at]);
    const std::uint32_t second = static_cast<unsigned char>(bytes[at + 1]);
    return is_big_endian ? first << 8 | second : second << 8 | first;
  };
  std::string text;
  for (std::size_t at = 2; at < bytes.size(); at += 2) {
    std::uint32_t code = unit_at(at);
    if ((code & 0xf800) == 0xd800) {  // a surrogate pair
      at += 2;
      if (code >= 0xdc00 || at == bytes.size() || (unit_at(at) & 0xfc00) != 0xdc00) return {};
      code = 0x10000 + ((code & 0x3ff) << 10 | (unit_at(at) & 0x3ff));
    }
    append_utf8(text, code);
  }
  return text;
}

}  // namespace

std::string_view trimmed(std::string_view text) {
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view blank : blanks) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size());
      if (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

std::string_view unquoted(std::string_view text) {
  text = trimmed(text);
  for (const auto& [open, close] : quotes) {
    const std::size_t both = open.size() + close.size();
    if (text.size() >= both && text.starts_with(open) && text.ends_with(close)) {
      return trimmed(text.substr(open.size(), text.size() - both));
    }
  }
  return text;
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& letter : lower) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return lower;
}

std::string printable(std::string_view text) {
  constexpr std::size_t one_line = 80;
  std::string shown(text.substr(0, one_line));
  for (char& c : shown) {
    if (c < ' ' || c > '~') c = '?';
  }
  return shown;
}

std::string decoded_text(std::string bytes) {
  if (auto converted = from_utf16(bytes)) bytes = *std::move(converted);
  // In place, because a corpus may take a gigabyte. Joined files have marks in the middle.
  std::size_t kept = 0;
  for (std::string_view rest = bytes; !rest.empty();) {
    if (rest.starts_with(byte_order_mark)) {
      rest.remove_prefix(byte_order_mark.size());
    } else if (rest.starts_with("\r\n") || rest.starts_with("\r\r\n")) {
      rest.remove_prefix(1);
    } else {
      bytes[kept++] = rest.front() == '\r' ? '\n' : rest.front();
      rest.remove_prefix(1);
    }
  }
  bytes.resize(kept);
  return bytes;
}

}  // namespace moshpit
