// What `moshpit doctor` finds out from the peers of an invite. It draws no conclusions. The peer
// that examines is an observer and tells nobody its addresses, so it holds no records, and no round
// waits for it. One thread: the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/address.hpp"
#include "loop/task.hpp"
#include "moshpit/invite.hpp"
#include "moshpit/path.hpp"
#include "moshpit/run_plan.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class Network;

struct ExaminedAddress {
  Address address;
  std::optional<Error> failure{};  // nothing if a peer of the run answers
};

enum class PeerKind : std::uint8_t { trainer, helper, observer };

struct ExaminedPeer {
  Contact contact;
  PeerKind kind = PeerKind::trainer;
  bool reached = false;
  std::optional<Duration> round_trip{};
  std::optional<double> upload{};  // as measure_bandwidth()
  std::optional<double> download{};
  Path path = Path::direct;
};

struct Examination {
  std::vector<ExaminedAddress> addresses{};  // of the invite
  std::optional<RunPlan> plan{};             // nothing if no run was found
  std::uint64_t step = 0;
  std::size_t trainers = 0;  // that have published their progress
  std::vector<ExaminedPeer> peers{};
  // For each peer that tried to dial this one: where it succeeded, if it did.
  std::vector<std::optional<Address>> dial_backs{};
};

// Takes some seconds. With a watch-only invite, peers neither dial back nor serve bandwidth probes.
// Requires: the network is an observer of the invite's run, without links or services.
Task<Examination> examine(Network& network, Invite invite);

}  // namespace moshpit
