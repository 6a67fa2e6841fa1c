#include "wire/proxy_reply.hpp"

#include <algorithm>
#include <string_view>

namespace moshpit {

std::optional<ProxyReply> decode_proxy_reply(ByteView bytes) {
  constexpr std::string_view pattern = "HTTP/1.# ###";
  const std::string_view text = as_text(bytes).substr(0, ProxyReply::size_limit);
  int status = 0;
  for (std::size_t i = 0; i < std::min(text.size(), pattern.size()); ++i) {
    const bool is_digit = text[i] >= '0' && text[i] <= '9';
    if (pattern[i] == '#' ? !is_digit : pattern[i] != text[i]) return std::nullopt;
    status = is_digit ? 10 * status + (text[i] - '0') : 0;
  }
  const bool has_ended = std::min(text.find("\n\r\n"), text.find("\n\n")) < text.size();
  if (has_ended ? status < 100 : text.size() == ProxyReply::size_limit) return std::nullopt;
  return ProxyReply{has_ended ? status : 0};
}

}  // namespace moshpit
