// HelperContacts: a member's upkeep of its helpers. It stays linked to each helper that it has met,
// and enters the DHT through it. An outbound-only member also links to the helper's other guests,
// because nothing else would bring them together. One thread: the loop's.
#pragma once

#include <set>
#include <string>

#include "directory/kademlia.hpp"
#include "loop/task.hpp"
#include "loop/task_group.hpp"
#include "net/network.hpp"
#include "net/tunnels.hpp"

namespace moshpit {

class HelperContacts {
 public:
  HelperContacts(Network& network, Tunnels& tunnels, KademliaDirectory& directory);

  // Snapshot::helper_trouble.
  std::string trouble() const;

 private:
  Task<> notice_helpers();
  Task<> keep(Contact helper);
  void note(const Contact& helper);
  Task<> visit(Contact helper);
  Task<> meet_guests(Contact helper);

  Network& network_;
  Tunnels& tunnels_;
  KademliaDirectory& directory_;
  std::set<PeerId> kept_;
  std::set<Address> lost_;  // a restarted helper has the same address, and another id
  TaskGroup tasks_;
};

// Enters the DHT through this peer, unless it is known there already.
Task<> enter_directory(KademliaDirectory& directory, Contact holder);

}  // namespace moshpit
