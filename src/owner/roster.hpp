// Finds the machines of a run that has an owner by following their links. It needs neither a plan
// nor the DHT, so it also finds those that wait for the run. Every link that it opens brings the
// latest orders to both ends. One thread: the loop's.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "net/network.hpp"

namespace moshpit {

// Tells other peers whom this one has links to.
class RosterDesk final : private Service {
 public:
  // Requires: the run has an owner.
  RosterDesk(Network& network, std::function<bool()> has_rollback);
  RosterDesk(const RosterDesk&) = delete;
  RosterDesk& operator=(const RosterDesk&) = delete;
  ~RosterDesk() override { network_.stop_serving(Protocol::roster); }

 private:
  Task<Bytes> answer(Contact from, Bytes question) override;
  void hear(const PeerId& /*from*/, Bytes /*message*/) override {}
  void disconnected(const PeerId& /*peer*/, LinkEnd /*end*/) override {}

  Network& network_;
  std::function<bool()> has_rollback_;
};

struct FoundMachine {
  RosterEntry entry;
  std::optional<std::uint64_t> order{};  // its latest; nothing if it was not reached
  bool is_meeting_point = false;         // reliable only in a network's first search
  bool has_rollback = false;
  std::vector<Bytes> grants{};  // Roster::grants, not verified
};

using FoundMachines = std::map<PeerId, FoundMachine>;

// Returns when the meeting points have answered or failed.
Task<> link_to_meeting_points(Network& network, std::vector<Address> meeting_points);

Task<FoundMachines> find_machines(Network& network, std::vector<Address> meeting_points);

}  // namespace moshpit
