// A PunchPort over TCP. Private to net/, as tls_stream.hpp is. One thread: the loop's.
//
// Each attempt has a port of its own. The peer's listening port would have to allow SO_REUSEPORT,
// and a second attempt from it would meet what the first one has left in the NATs.
#pragma once

#include <memory>

#include "net/tcp_link.hpp"

namespace moshpit {

// Null if the address is no number, or the system has no port.
std::unique_ptr<PunchPort> open_tcp_port(const LinkTerms& terms, const Address& helper);

}  // namespace moshpit
