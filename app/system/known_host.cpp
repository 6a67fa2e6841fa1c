#include "app/system/known_host.hpp"

#include <netdb.h>

#include "base/typed_address.hpp"

namespace moshpit {

bool is_known_host(const std::string& address) {
  const auto parsed = typed_address(address);
  addrinfo* found = nullptr;
  if (!parsed || ::getaddrinfo(parsed->host.c_str(), nullptr, nullptr, &found) != 0) return false;
  ::freeaddrinfo(found);
  return true;
}

}  // namespace moshpit
