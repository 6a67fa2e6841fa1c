// Why a dial failed, in the terms in which a user looks for the fix. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "moshpit/result.hpp"

namespace moshpit {

enum class DialFailure : std::uint8_t {
  name,          // the host name cannot be resolved
  refused,       // the machine is there, and nothing listens at the port
  filtered,      // nothing came back
  no_route,      // this machine or a router has no way there
  not_a_peer,    // something accepted the connection, and did not complete the TLS handshake
  wrong_secret,  // a peer of another run
  version,       // a peer with another protocol version
  itself,        // this peer listens there
  other,
};

// The parts of the errors' messages by which they are told apart.
inline constexpr std::string_view name_is_unknown = "the host name cannot be resolved (DNS)";
inline constexpr std::string_view connecting_timed_out = "the connection timed out";
inline constexpr std::string_view handshake_is_unanswered =
    "it accepted the connection but did not answer the handshake";
inline constexpr std::string_view strangers_are_refused =
    "it does not recognize this peer's invite, and is refusing a flood of such connections; ask "
    "for a fresh invite";
inline constexpr std::string_view tls_is_rejected = "Rejected the connection to ";

// Requires: the error is from Network::connect_to(), at a peer whose key nobody else has.
DialFailure dial_failure_of(const Error& error);

}  // namespace moshpit
