// WayBack: where a peer finds its run again. A machine that was taken away may come back when all
// those are gone whom its invite names, or may be the only one that the others can dial; so the
// latest invite lies beside its key file with everybody whom the peer knows, for its owner's eyes
// only as that does. Without a key file a peer comes back as another, and keeps none.
#pragma once

#include <optional>
#include <string>
#include <thread>

#include "app/system/output.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class WayBack {
 public:
  // Writes it down until destroyed, now and every half minute. Peer and output outlive it.
  // `command`: that this process was started with.
  WayBack(const Peer& peer, std::string identity, std::string command, const Output& output);

  // The run is over.
  void forget();

 private:
  std::string identity_;
  std::jthread thread_;
};

// There is nothing to come back to.
void forget_way_back(const std::string& identity);
// False if it cannot be written.
bool note_way_back(const Invite& invite, const std::string& identity, const std::string& command);
// With more addresses than the text of an invite has.
std::optional<Invite> last_invite(const std::string& identity);
// The same, if the process that noted it was started with this command.
std::optional<Invite> last_invite_of(const std::string& command, const std::string& identity);
// Whether the last one is to this run.
bool was_in(const RunId& run, const std::string& identity);
// The invite with those whom the last one names of the same run, behind its own.
Invite with_way_back(Invite invite, const std::string& identity);

}  // namespace moshpit
