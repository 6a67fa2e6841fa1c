// The part of PeerHealth that the network knows, which is all that a helper has to publish. One
// thread: the loop's.
#pragma once

#include <string>

#include "directory/directory.hpp"
#include "loop/task.hpp"
#include "moshpit/health.hpp"
#include "net/network.hpp"
#include "peer/standings.hpp"

namespace moshpit {

void add_network_health(const Network& network, PeerHealth& health);

// Helpers have records of their own, so that nobody counts them as members.
Task<std::vector<Standing>> look_up_helpers(Loop& loop, Directory& directory, RunId run);
// Without end.
Task<> publish_as_helper(Network& network, Directory& directory, RunId run, std::string name);

}  // namespace moshpit
