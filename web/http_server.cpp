#include "web/http_server.hpp"

#include <array>
#include <cerrno>
#include <list>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stop_token>
#include <string>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "net/keep_from_children.hpp"

namespace moshpit {
namespace {

// How often deadlines are checked, and how long to wait when no descriptor is free.
constexpr std::chrono::milliseconds server_tick(100);

// Closing a socket with unread input resets it, and the client may lose the response. So this much
// of what follows a request is read and dropped.
constexpr std::size_t discard_limit = std::size_t{1} << 20;

// One request and its response, on a non-blocking socket.
class HttpConnection {
 public:
  using Clock = std::chrono::steady_clock;

  HttpConnection(int socket, Clock::time_point deadline) : socket_(socket), deadline_(deadline) {}
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;
  ~HttpConnection() { close(socket_); }

  pollfd awaited() const { return {socket_, unsent_.empty() ? short{POLLIN} : short{POLLOUT}, 0}; }
  bool is_over(Clock::time_point now) const { return is_closed_ || now >= deadline_; }

  void advance(const HttpRoutes& routes) {
    const ssize_t moved = unsent_.empty() ? receive(routes) : send_some();
    const bool has_failed = moved < 0 && errno != EAGAIN && errno != EINTR;
    is_closed_ = moved == 0 || has_failed || discarded_ > discard_limit;
  }

 private:
  ssize_t receive(const HttpRoutes& routes) {
    std::array<char, 8192> buffer{};
    const ssize_t got = recv(socket_, buffer.data(), buffer.size(), 0);
    if (got <= 0) return got;
    if (is_answered_) {
      discarded_ += static_cast<std::size_t>(got);
      return got;
    }
    received_.append(buffer.data(), static_cast<std::size_t>(got));
    unsent_ = response_to(received_, routes).value_or("");
    is_answered_ = !unsent_.empty();
    return got;
  }

  ssize_t send_some() {
    const ssize_t sent = send(socket_, unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
    if (sent > 0) unsent_.erase(0, static_cast<std::size_t>(sent));
    if (unsent_.empty()) shutdown(socket_, SHUT_WR);
    return sent;
  }

  int socket_;
  Clock::time_point deadline_;
  std::string received_;
  std::string unsent_;
  std::size_t discarded_ = 0;
  bool is_answered_ = false;
  bool is_closed_ = false;
};

void serve(const std::stop_token& stop, int listener, const HttpRoutes& routes, HttpLimits limits) {
  std::list<HttpConnection> connections;  // oldest first
  while (!stop.stop_requested()) {
    std::vector<pollfd> sockets{{listener, POLLIN, 0}};
    for (const HttpConnection& connection : connections) sockets.push_back(connection.awaited());
    poll(sockets.data(), sockets.size(), static_cast<int>(server_tick.count()));
    std::size_t index = 0;
    for (HttpConnection& connection : connections) {
      if (sockets[++index].revents != 0) connection.advance(routes);
    }
    const auto now = HttpConnection::Clock::now();
    connections.remove_if([now](const HttpConnection& one) { return one.is_over(now); });
    if (sockets.front().revents == 0) continue;
    const int socket = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (socket >= 0) {
      keep_from_children(socket);
      connections.emplace_back(socket, now + limits.lifetime);
      if (connections.size() > limits.connections) connections.pop_front();
    } else if (errno == EMFILE || errno == ENFILE) {
      poll(nullptr, 0, static_cast<int>(server_tick.count()));
    }
  }
}

// Negative if it fails.
int listen_at(const addrinfo& address) {
  const int listener = socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (listener < 0) return listener;
  keep_from_children(listener);
  const int yes = 1;
  const int no = 0;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  if (address.ai_family == AF_INET6) {
    setsockopt(listener, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
  }
  if (bind(listener, address.ai_addr, address.ai_addrlen) == 0 &&
      listen(listener, SOMAXCONN) == 0) {
    return listener;
  }
  close(listener);
  return -1;
}

}  // namespace

std::unique_ptr<HttpServer> HttpServer::open(const Address& address, HttpRoutes routes,
                                             HttpLimits limits) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(address.port);
  if (getaddrinfo(address.host.c_str(), port.c_str(), &wanted, &found) != 0) return nullptr;
  int listener = -1;
  for (const addrinfo* one = found; one != nullptr && listener < 0; one = one->ai_next) {
    listener = listen_at(*one);
  }
  freeaddrinfo(found);
  if (listener < 0) return nullptr;
  return std::unique_ptr<HttpServer>(new HttpServer(listener, std::move(routes), limits));
}

HttpServer::HttpServer(int listener, HttpRoutes routes, HttpLimits limits)
    : listener_(listener), thread_(serve, listener, std::move(routes), limits) {}

HttpServer::~HttpServer() {
  thread_.request_stop();
  thread_.join();
  close(listener_);
}

std::uint16_t HttpServer::port() const {
  sockaddr_in6 address{};  // an IPv4 address is shorter, and has its port in the same place
  socklen_t size = sizeof address;
  getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
  return ntohs(address.sin6_port);
}

}  // namespace moshpit
