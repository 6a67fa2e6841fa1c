// HelperContacts: a member's upkeep of its helpers. It stays linked to each helper that it has met,
// and enters the DHT through it. An outbound-only member also links to the helper's other guests,
// because nothing else would bring them together. One thread: the loop's.
#pragma once

#include <set>

#include "directory/kademlia.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "net/network.hpp"
#include "net/tunnels.hpp"

namespace moshpit {

class HelperContacts {
 public:
  HelperContacts(Network& network, Tunnels& tunnels, KademliaDirectory& directory);

 private:
  Task<> notice_helpers();
  Task<> keep(Contact helper);
  Task<> visit(Contact helper);
  Task<> meet_guests(Contact helper);

  Network& network_;
  Tunnels& tunnels_;
  KademliaDirectory& directory_;
  std::set<PeerId> kept_;
  TaskGroup tasks_;
};

// Enters the DHT through this peer, unless it is known there already.
Task<> enter_directory(KademliaDirectory& directory, Contact holder);

}  // namespace moshpit
