// The part of HTTP/1.1 that a read-only page needs: one request without a body, and one response,
// after which the connection is closed. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace moshpit {

struct HttpRequest {
  std::string path;  // without the query
  std::string host;  // the Host header, without the port
};

struct HttpResponse {
  int status = 200;
  std::string type = "text/plain";
  std::string body = {};
};

using HttpRoutes = std::function<HttpResponse(const HttpRequest&)>;

// For the request line and all headers. Browsers send the cookies of all of localhost's ports.
inline constexpr std::size_t request_size_limit = std::size_t{32} * 1024;

// The bytes to send, or nothing while the request is incomplete and below the limit. Only GET and
// HEAD requests reach `routes`.
std::optional<std::string> response_to(std::string_view received, const HttpRoutes& routes);

}  // namespace moshpit
