// Isolation: tells a person what nobody sees in a line of progress: that a peer which averaged with
// others no longer does, that it does again, that others cannot connect to it or it to them, and
// that the network is partitioned.
#pragma once

#include <set>
#include <string>

#include "app/system/output.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

class Isolation {
 public:
  // Both references must outlive this.
  Isolation(const Peer& peer, const Output& output) : peer_(peer), output_(output) {}

  // To be called now and then: why others cannot connect to the peer and what to do about it, each
  // time that this changes.
  void look();
  // The advice of this moment, as look() gets it from the peer; empty while others can connect.
  void take(const std::string& advice);
  void round_ended(const RoundReport& report);
  void partition_changed(const PartitionNotice& notice) const;

 private:
  void tell_of_unreachable(const RoundReport& report);

  const Peer& peer_;
  const Output& output_;
  std::string advice_;            // as last told
  std::string helper_trouble_;    // likewise
  std::set<PeerId> unreachable_;  // as told, until they are in a round's view again
  bool had_company_ = false;
  int rounds_without_ = 0;  // since then
};

}  // namespace moshpit
