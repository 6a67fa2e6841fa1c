// Isolation: tells a person what nobody sees in a line of progress: that a peer which averaged with
// others no longer does, that it does again, and that others cannot connect to it.
#pragma once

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

 private:
  const Peer& peer_;
  const Output& output_;
  std::string advice_;  // as last told
  bool had_company_ = false;
  int rounds_without_ = 0;  // since then
};

}  // namespace moshpit
