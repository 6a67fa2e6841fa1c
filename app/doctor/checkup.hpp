// Everything that `moshpit doctor` observes, before any conclusion. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/address.hpp"
#include "moshpit/invite.hpp"
#include "moshpit/peer.hpp"
#include "peer/examination.hpp"

namespace moshpit {

struct Checkup {
  std::uint64_t memory = 0;             // as machine_memory()
  std::vector<Address> interfaces{};    // of this machine, the most widely reachable first
  bool outbound_only = false;           // by its own choice
  std::optional<Error> cannot_start{};  // a peer with these options, as when its port is taken
  std::vector<Address> listening{};
  std::optional<std::uint16_t> busy_port{};  // of a meeting point: another process listens there
  bool is_premade = false;                   // the invite
  bool is_watch_only = false;
  std::optional<Examination> run{};  // nothing without an invite
};

// Listens where a trainer with these options would. Without an invite it sends nothing.
// Error: invalid_argument if the options make no sense.
Result<Checkup> check_up(const std::optional<Invite>& invite, PeerOptions options);

}  // namespace moshpit
