// Dialler: the ways to an open port, in their order: directly, through the HTTP proxy, and within
// the LAN. Private to net/, as tls_stream.hpp is. One thread: the loop's.
#pragma once

#include <memory>
#include <optional>

#include "net/proxy.hpp"
#include "net/tcp_link.hpp"

namespace moshpit {

struct Dialler {
  LinkTerms terms;
  Bytes secret;
  std::optional<Proxy> proxy = Proxy::from_environment();
};

// Each further way gets as much time as the first. The task has its own dialler, because it may
// outlive its transport.
Task<Result<std::unique_ptr<Link>>> dial_any_way(Dialler dialler, Address address,
                                                 std::optional<PeerId> expected, Time deadline);

}  // namespace moshpit
