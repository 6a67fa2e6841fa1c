// Where a peer listens that was not told (PeerOptions::listen).
#pragma once

#include <string>
#include <vector>

#include "moshpit/invite.hpp"
#include "moshpit/peer.hpp"
#include "net/listen_address.hpp"

namespace moshpit {

// From where others can be dialled whom the invite names: that of the address that reaches
// farthest.
Reach reach_of(const Invite& invite);

// HOST:PORT. Whoever joins a run on other machines is to be reached from there too, or the run
// hangs on those who are. `joins`: the invite to it; null: this peer starts a run.
std::string where_to_listen(const PeerOptions& options, const Invite* joins);

struct MeetingPort {
  std::string listen;  // HOST:PORT
  bool is_certain;     // the meeting point is this machine; behind NAT that cannot be seen
};

// Where a peer with this pre-made invite tries to listen, in this order, before it falls back on
// where_to_listen(). Empty if the options name a port. Resolves host names, so it may block.
std::vector<MeetingPort> meeting_ports(const PeerOptions& options, const Invite& invite);

}  // namespace moshpit
