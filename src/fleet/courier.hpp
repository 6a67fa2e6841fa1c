// Courier: sends a fleet's letters, and keeps them for a moment where a link is still being dialed.
// One thread: the loop's.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "loop/task_group.hpp"
#include "net/network.hpp"
#include "wire/fleet_messages.hpp"

namespace moshpit {

class Courier {
 public:
  // `unreachable` is called from the loop when a dial has failed.
  Courier(Network& network, std::function<void(const PeerId&)> unreachable)
      : network_(network), unreachable_(std::move(unreachable)), tasks_(network.loop()) {}

  // Dials the peer, unless it has a link or accepts none.
  void reach(const Contact& peer);
  // To all its receivers but this peer. Returns the size of the message.
  std::size_t send(const Letter& letter);
  void connected(const PeerId& peer);
  void drop_old_mail();
  // The peers that several dials in a row have not reached. It goes on dialing those that are
  // wanted.
  std::vector<PeerId> unreached(const std::function<bool(const PeerId&)>& is_wanted);

 private:
  struct Mail {
    Time since;
    SharedBytes bytes;
    Priority priority;
  };

  struct Failures {
    Contact peer;
    int count = 0;
    Time latest{};
  };

  void send_now(const PeerId& peer, const SharedBytes& bytes, Priority priority);
  Task<> send_last(PeerId peer, SharedBytes bytes);
  Task<> dial(Contact peer);
  void hold(const PeerId& peer, const SharedBytes& bytes);
  Task<> send_held();
  std::size_t in_flight_to(const std::vector<PeerId>& peers);

  Network& network_;
  std::function<void(const PeerId&)> unreachable_;
  std::multimap<PeerId, Mail> waiting_;
  std::map<PeerId, std::vector<SharedBytes>> held_;  // a long letter, and those that follow it
  std::deque<PeerId> held_in_order_;
  bool sends_held_ = false;
  std::set<PeerId> dialing_;
  std::map<PeerId, Failures> failures_;
  TaskGroup tasks_;
};

}  // namespace moshpit
