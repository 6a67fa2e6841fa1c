#include "web/http_message.hpp"

#include <algorithm>
#include <fmt/format.h>

#include "base/typed_text.hpp"

namespace moshpit {
namespace {

std::string_view reason_for(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 431:
      return "Request Header Fields Too Large";
    case 503:
      return "Service Unavailable";
    default:
      return "";
  }
}

std::string bytes_of(const HttpResponse& response, bool with_body = true) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nAllow: GET, HEAD\r\n"
      "Content-Security-Policy: default-src 'self'\r\nX-Content-Type-Options: nosniff\r\n"
      "Cache-Control: no-store\r\n"
      "Connection: close\r\n\r\n{}",
      response.status, reason_for(response.status), response.type, response.body.size(),
      with_body ? std::string_view(response.body) : "");
}

// Removes the text up to the separator, or all of it, and returns that text.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

std::string host_in(std::string_view headers) {
  while (!headers.empty()) {
    std::string_view header = take_until(headers, '\n');
    if (lower_case(take_until(header, ':')) != "host") continue;
    const std::string_view host = trimmed(header);
    return lower_case(host.ends_with(']') ? host : host.substr(0, host.rfind(':')));
  }
  return "";
}

}  // namespace

std::optional<std::string> response_to(std::string_view received, const HttpRoutes& routes) {
  received = received.substr(0, request_size_limit);
  const std::size_t end = std::min(received.find("\n\r\n"), received.find("\n\n"));
  if (end == std::string_view::npos) {
    if (received.size() < request_size_limit) return std::nullopt;
    return bytes_of({.status = 431});
  }
  std::string_view head = received.substr(0, end);
  std::string_view line = take_until(head, '\n');
  const std::string_view method = take_until(line, ' ');
  std::string_view target = take_until(line, ' ');
  if (!target.starts_with('/') || !line.starts_with("HTTP/1.")) return bytes_of({.status = 400});
  if (method != "GET" && method != "HEAD") return bytes_of({.status = 405});
  const HttpRequest request{std::string(take_until(target, '?')), host_in(head)};
  return bytes_of(routes(request), method == "GET");
}

}  // namespace moshpit
