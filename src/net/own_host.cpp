#include "net/own_host.hpp"

#include <array>
#include <memory>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

namespace moshpit {

// Only a local address can be bound. Nothing is sent.
bool is_own_host(const std::string& host) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_DGRAM;
  addrinfo* first = nullptr;
  if (::getaddrinfo(host.c_str(), "0", &wanted, &first) != 0) return false;
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(first, ::freeaddrinfo);
  for (const addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    const int probe = ::socket(entry->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe < 0) continue;
    const bool is_bound = ::bind(probe, entry->ai_addr, entry->ai_addrlen) == 0;
    ::close(probe);
    if (is_bound) return true;
  }
  return false;
}

bool has_ipv6_address(const std::string& host) {
  addrinfo wanted{};
  wanted.ai_family = AF_INET6;
  addrinfo* first = nullptr;
  if (::getaddrinfo(host.c_str(), "0", &wanted, &first) != 0) return false;
  ::freeaddrinfo(first);
  return true;
}

std::string host_name() {
  std::array<char, 256> name{};  // the longest that POSIX allows, and its terminator
  ::gethostname(name.data(), name.size() - 1);
  return name.data();
}

}  // namespace moshpit
