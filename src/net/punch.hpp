// Punch: one side of an attempt to connect through two NATs.
#pragma once

#include "base/address.hpp"
#include "moshpit/path.hpp"

namespace moshpit {

struct Punch {
  PeerId peer;
  Address target;
  Path path = Path::punched;
  // The side that begins, and is the link's acceptor, first sends a SYN that lives for so many
  // hops: through its own NAT, and not as far as the other one, which might answer with a reset. 0
  // for the other side.
  int opening_hops = 0;
};

}  // namespace moshpit
