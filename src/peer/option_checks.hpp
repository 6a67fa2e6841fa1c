// Checks a peer's options without opening a port or a file. Any thread.
#pragma once

#include <optional>
#include <string>

#include "base/address.hpp"
#include "moshpit/peer.hpp"

namespace moshpit {

// Nothing for an outbound-only peer.
Result<std::optional<Address>> listening_address(const PeerOptions& options);

// The address that other peers dial first. Without a port, it takes that of `listen`.
// Requires: `listen` is listening_address(options).
Result<std::optional<Address>> advertised_address(const PeerOptions& options,
                                                  const std::optional<Address>& listen);

// A watch-only invite admits only an observer, which is then made outbound-only.
std::optional<Error> fit_to_invite(PeerOptions& options, const Invite& invite);

std::optional<Error> check_name(const std::string& name, const std::string& of = "machine");

// These two apply to the peer that starts a run.
std::optional<Error> check_place(const RunPlan& plan, const PeerOptions& options);
std::optional<Error> check_entrance(const PeerOptions& options);

}  // namespace moshpit
