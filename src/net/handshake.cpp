#include "net/handshake.hpp"

#include "moshpit/invite.hpp"

namespace moshpit {
namespace {

// In constant time, so that a guess learns nothing from how long its refusal takes.
bool same(const Digest& one, const Digest& other) {
  std::byte difference{0};
  for (std::size_t i = 0; i < one.size(); ++i) difference |= one[i] ^ other[i];
  return difference == std::byte{0};
}

// Either side may have refused the other.
const char* owners_objection(RefusalReason reason) {
  switch (reason) {
    case RefusalReason::not_invited:
      return "the run's owner has not signed the invite of one of them: ask for a new invite";
    case RefusalReason::removed:
      return "the run's owner has removed one of them";
    case RefusalReason::expired:
      return "the invite of one of them has expired: check both clocks, or ask for a new invite";
    case RefusalReason::rolled_back:
      return "one of them has yet to follow a rollback";
    default:
      return nullptr;
  }
}

}  // namespace

Bytes watch_secret_of(ByteView secret) {
  const Digest digest = hmac_sha256(secret, as_bytes("watch-only"));
  return to_bytes(ByteView(digest).first(Invite::secret_size));
}

Membership as_watcher(Membership membership) {
  if (!membership.watch_only) membership.secret = watch_secret_of(membership.secret);
  membership.watch_only = true;
  return membership;
}

std::uint64_t ticket_of(ByteView binding) {
  return read_little_endian<std::uint64_t>(hmac_sha256(binding, as_bytes("ticket")));
}

Digest prove_membership(const Membership& membership, ByteView binding, Role prover_role,
                        const PeerId& prover) {
  Bytes proven = to_bytes(binding);
  append_little_endian(proven, static_cast<std::uint8_t>(prover_role));
  append(proven, prover.bytes);
  append(proven, membership.run.bytes);
  return hmac_sha256(membership.secret, proven);
}

std::optional<RefusalReason> judge(const Hello& hello, const Membership& membership,
                                   ByteView binding, Role role, const PeerId& peer) {
  if (hello.version != network_version) return RefusalReason::wrong_version;
  const bool fits =
      role == Role::acceptor ? hello.watch_only == membership.watch_only : !membership.watch_only;
  const Membership claimed = hello.watch_only ? as_watcher(membership) : membership;
  const bool proven = fits && same(hello.proof, prove_membership(claimed, binding, role, peer));
  if (!proven || hello.run != membership.run || hello.sender.id != peer) {
    return RefusalReason::not_a_member;
  }
  return std::nullopt;
}

Error explain(const Refusal& refusal, const std::string& remote) {
  if (refusal.reason == RefusalReason::same_key) {
    return Error(ErrorCode::incompatible, another_with_this_key);
  }
  if (refusal.reason == RefusalReason::itself) {
    return Error(ErrorCode::invalid_argument,
                 remote + " is this peer's own address: give the address of another peer.");
  }
  if (const char* const cause = owners_objection(refusal.reason)) {
    return Error(ErrorCode::refused,
                 "This peer cannot work with the one at " + remote + ", because " + cause + ".");
  }
  if (refusal.reason == RefusalReason::wrong_version) {
    return Error(ErrorCode::incompatible, "The peer at " + remote + " uses protocol version " +
                                              std::to_string(refusal.version) +
                                              ", but this peer uses version " +
                                              std::to_string(network_version) +
                                              ": install the same moshpit release on both.");
  }
  return Error(ErrorCode::refused,
               "The peer at " + remote +
                   " belongs to another run or the invite's secret is wrong: ask for a fresh "
                   "invite.");
}

}  // namespace moshpit
