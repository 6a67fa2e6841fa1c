// Membership: what both sides of a link must agree on before it is used, and how this peer takes
// part.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/bytes.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

// Of a run that has an owner (authority.hpp).
struct Ownership {
  Bytes owner_key;                      // public
  Bytes grant;                          // this peer's, signed
  std::function<Bytes(ByteView)> sign;  // with the grant's key, which an invite's machines share
  std::function<std::uint64_t()> unix_time;  // in seconds, for grants that expire
  Bytes orders{};                            // the latest that this machine has stored
  std::string machine{};
};

struct Membership {
  RunId run;
  Bytes secret;                // proven in the handshake, never sent
  bool outbound_only = false;  // accepts no connections: others do not try to dial it
  bool observer = false;       // only watches: others do not count it
  bool helper = false;         // an observer that relays links (forwarder.hpp)
  bool watch_only = false;     // `secret` is watch_secret_of() the run's (handshake.hpp)
  std::optional<Ownership> ownership{};
};

}  // namespace moshpit
