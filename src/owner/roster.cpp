#include "owner/roster.hpp"

#include <chrono>
#include <utility>

#include "loop/task_group.hpp"

namespace moshpit {
namespace {

// A dial that fails, one through a helper, and the answer.
constexpr Duration roster_takes = std::chrono::seconds(8);
// Bounds what a peer that invents others can make this one dial.
constexpr std::size_t most_machines_found = 4096;

class MachineSearch {
 public:
  explicit MachineSearch(Network& network) : network_(network), visits_(network.loop()) {}

  Task<FoundMachines> run() {
    add(network_.roster());
    co_await visits_.join();  // no deadline: each visit has one
    for (RosterEntry& proven : network_.roster()) {
      const auto known = found_.find(proven.contact.id);
      if (known != found_.end()) known->second.entry = std::move(proven);
    }
    co_return std::move(found_);
  }

 private:
  void add(const std::vector<RosterEntry>& entries) {
    for (const RosterEntry& entry : entries) {
      if (found_.size() == most_machines_found) return;
      const bool is_new = found_.try_emplace(entry.contact.id, FoundMachine{entry}).second;
      if (is_new) visits_.spawn(visit(entry.contact));
    }
  }

  Task<> visit(Contact machine) {
    const Time deadline = network_.loop().now() + roster_takes;
    const Bytes question;
    const auto answer = co_await network_.ask(machine, Protocol::roster, question, deadline);
    const auto roster = answer ? decode_roster(*answer) : std::nullopt;
    if (!roster) co_return;
    FoundMachine& found = found_.at(machine.id);
    found.order = roster->order;
    found.has_rollback = roster->has_rollback;
    found.grants = roster->grants;
    add(roster->linked);
  }

  Network& network_;
  FoundMachines found_;
  TaskGroup visits_;
};

Task<> link_to_meeting_point(Network& network, Address address) {
  for (const Contact& linked : network.connected_peers()) {
    if (network.remote_of(linked.id) == address) co_return;
  }
  const Time deadline = network.loop().now() + roster_takes;
  [[maybe_unused]] const auto found = co_await network.connect_to(address, deadline);
}

}  // namespace

RosterDesk::RosterDesk(Network& network, std::function<bool()> has_rollback)
    : network_(network), has_rollback_(std::move(has_rollback)) {
  network_.serve(Protocol::roster, *this);
}

Task<Bytes> RosterDesk::answer(Contact /*from*/, Bytes /*question*/) {
  const Authority& authority = *network_.authority();
  const Roster roster{authority.orders().number, has_rollback_(), network_.roster(),
                      authority.noted_grants()};
  co_return encode(roster);
}

Task<> link_to_meeting_points(Network& network, std::vector<Address> meeting_points) {
  TaskGroup dials(network.loop());
  for (const Address& address : meeting_points) {
    dials.spawn(link_to_meeting_point(network, address));
  }
  co_await dials.join();  // no deadline: each dial has one
}

Task<FoundMachines> find_machines(Network& network, std::vector<Address> meeting_points) {
  co_await link_to_meeting_points(network, std::move(meeting_points));
  const std::vector<Contact> entrances = network.connected_peers();
  MachineSearch search(network);
  auto found = co_await search.run();
  for (const Contact& entrance : entrances) {
    if (found.contains(entrance.id)) found.at(entrance.id).is_meeting_point = true;
  }
  co_return found;
}

}  // namespace moshpit
