#include "wire/proxy_reply.hpp"

#include <algorithm>
#include <string_view>

namespace moshpit {

std::optional<ProxyReply> decode_proxy_reply(ByteView bytes) {
  constexpr std::string_view pattern = "HTTP/1.# ###";
  const bool is_full = bytes.size() >= ProxyReply::size_limit;
  for (std::string_view text = as_text(bytes).substr(0, ProxyReply::size_limit);;) {
    int status = 0;
    for (std::size_t i = 0; i < std::min(text.size(), pattern.size()); ++i) {
      const bool is_digit = text[i] >= '0' && text[i] <= '9';
      if (pattern[i] == '#' ? !is_digit : pattern[i] != text[i]) return std::nullopt;
      status = is_digit ? 10 * status + (text[i] - '0') : 0;
    }
    const std::size_t end = std::min(text.find("\n\r\n"), text.find("\n\n"));
    if (end == std::string_view::npos) return is_full ? std::nullopt : std::optional(ProxyReply());
    if (status < 100) return std::nullopt;
    if (status >= 200) return ProxyReply{status};
    text.remove_prefix(text.find('\n', end + 1) + 1);
  }
}

}  // namespace moshpit
