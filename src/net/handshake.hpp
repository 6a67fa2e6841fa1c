// The handshake on a new link: first the dialler and then the acceptor sends a Hello, which proves
// that it knows the run's secret, and neither hears anything else before the other's. Pure
// functions; conversation.hpp carries the messages.
//
// The proof is HMAC-SHA-256(run secret, link binding | role | sender's peer id | run id). The
// binding makes it worthless on any other link, the role on the same link in the other direction.
//
// A dialler may prove the watch secret instead, and the acceptor then answers with that one too. An
// acceptor cannot choose it, so whoever a member dials is a member or is refused.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "moshpit/result.hpp"
#include "net/membership.hpp"
#include "wire/net_messages.hpp"

namespace moshpit {

// Numbers are part of the proof.
enum class Role : std::uint8_t { dialler = 0, acceptor = 1 };

constexpr Role opposite(Role role) {
  return role == Role::dialler ? Role::acceptor : Role::dialler;
}

// The secret of a watch-only invite, by a one-way function.
Bytes watch_secret_of(ByteView secret);
// The same run with the watch secret.
Membership as_watcher(Membership membership);

// Names a link to a third peer, without revealing its binding.
std::uint64_t ticket_of(ByteView binding);

Digest prove_membership(const Membership& membership, ByteView binding, Role prover_role,
                        const PeerId& prover);

// Why the other side's Hello is not good enough; nothing if it is. `role` and `peer` are the other
// side's.
std::optional<RefusalReason> judge(const Hello& hello, const Membership& membership,
                                   ByteView binding, Role role, const PeerId& peer);

// What a person should know whose key somebody else has, too.
inline constexpr const char* another_with_this_key =
    "Another peer in this run uses the same identity key: give each peer its own key file with "
    "--identity.";

// What is wrong, for the person at this side, who dialled or was dialled by `remote`.
Error explain(const Refusal& refusal, const std::string& remote);

}  // namespace moshpit
