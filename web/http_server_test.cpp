#include "web/http_server.hpp"

#include <arpa/inet.h>
#include <array>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

namespace moshpit {
namespace {

HttpResponse echo_request(const HttpRequest& request) {
  return {.body = request.host + request.path};
}

class HttpCaller {
 public:
  HttpCaller(const HttpServer& server, const std::string& request) {
    const timeval timeout{30, 0};  // ends a test that would hang
    setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    const sockaddr_in address{AF_INET, htons(server.port()), {htonl(INADDR_LOOPBACK)}, {}};
    EXPECT_EQ(connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    send(socket_, request.data(), request.size(), MSG_NOSIGNAL);
  }
  ~HttpCaller() { close(socket_); }

  // All that arrives until the server closes the connection.
  std::string response() const {
    std::string text;
    std::array<char, 4096> buffer{};
    ssize_t got = 0;
    while ((got = recv(socket_, buffer.data(), buffer.size(), 0)) > 0) {
      text.append(buffer.data(), static_cast<std::size_t>(got));
    }
    return got < 0 && errno == EAGAIN ? "still open" : text;
  }

 private:
  int socket_ = socket(AF_INET, SOCK_STREAM, 0);
};

TEST(HttpServer, AnswersWholeRequestsThatOnlyRead) {
  const auto answer = [](const char* request) {
    return response_to(request, echo_request).value_or("incomplete");
  };
  EXPECT_EQ(answer("GET / HTTP/1.1\r\nHost: a\r\n"), "incomplete");
  EXPECT_TRUE(answer("GET /b?c HTTP/1.1\r\nX: y\r\nHOST: a:80\r\n\r\n").ends_with("\r\n\r\na/b"));
  EXPECT_TRUE(answer("GET / HTTP/1.0\nHost: [::1]\n\n").ends_with("\r\n\r\n[::1]/"));
  EXPECT_TRUE(answer("HEAD / HTTP/1.1\r\n\r\n").ends_with("\r\n\r\n"));
  EXPECT_TRUE(answer("POST / HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 405"));
  EXPECT_TRUE(answer("hello\n\n").starts_with("HTTP/1.1 400"));
}

TEST(HttpServer, RefusesALongRequestBeforeItEnds) {
  const auto server = HttpServer::open({"127.0.0.1", 0}, echo_request);
  const HttpCaller caller(*server, "GET / HTTP/1.1\r\nX: " + std::string(request_size_limit, 'x'));
  EXPECT_TRUE(caller.response().starts_with("HTTP/1.1 431"));
}

TEST(HttpServer, ANewConnectionReplacesTheOldest) {
  const auto server = HttpServer::open({"127.0.0.1", 0}, echo_request, {2, std::chrono::hours(1)});
  const HttpCaller oldest(*server, "");
  const HttpCaller slow(*server, "GET /");
  EXPECT_TRUE(HttpCaller(*server, "GET /a HTTP/1.1\r\n\r\n").response().ends_with("/a"));
  EXPECT_EQ(oldest.response(), "");
}

TEST(HttpServer, ClosesAnIdleConnection) {
  const auto server =
      HttpServer::open({"127.0.0.1", 0}, echo_request, {2, std::chrono::milliseconds(1)});
  EXPECT_EQ(HttpCaller(*server, "GET /").response(), "");
}

TEST(HttpServer, SendsAResponseThatIsLargerThanTheSocketsBuffer) {
  const std::string body = std::string(std::size_t{8} << 20, 'x') + "end";
  const auto routes = [&body](const HttpRequest&) { return HttpResponse{.body = body}; };
  const auto server = HttpServer::open({"127.0.0.1", 0}, routes, {2, std::chrono::hours(1)});
  EXPECT_TRUE(HttpCaller(*server, "GET / HTTP/1.1\r\n\r\n").response().ends_with(body));
}

}  // namespace
}  // namespace moshpit
