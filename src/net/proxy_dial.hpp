// Dialling through an HTTP proxy. Private to net/, as tls_stream.hpp is. One thread: the loop's.
#pragma once

#include <memory>
#include <optional>

#include "net/proxy.hpp"
#include "net/tcp_link.hpp"

namespace moshpit {

// The message of an error completes "The proxy failed: ".
Task<Result<std::unique_ptr<Link>>> dial_by_proxy(LinkTerms terms, Proxy proxy, Address address,
                                                  std::optional<PeerId> expected, Time deadline);

}  // namespace moshpit
