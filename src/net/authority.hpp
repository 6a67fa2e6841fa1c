// Authority: what the owner of a run has signed, as one peer knows it, and whom that admits. It
// does no I/O. One thread: the loop's.
//
// The owner signs a grant for each personal invite. A grant names a public key, whose private half
// is in the invite, so a peer that has seen a grant cannot use it. Orders only ever advance,
// and never lose a removal.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "moshpit/result.hpp"
#include "net/credentials.hpp"
#include "net/handshake.hpp"
#include "net/membership.hpp"
#include "wire/order_messages.hpp"

namespace moshpit {

// The id follows from the owner's key, so no other key can give orders in that run.
RunId owned_run_id(ByteView owner_key);

Bytes signed_by(const Credentials& owner, const Grant& grant);
Bytes signed_by(const Credentials& owner, const Orders& orders);

// Nothing unless that owner has signed them. `checker` is any peer's.
std::optional<Grant> verified_grant(const Credentials& checker, ByteView owner_key, ByteView bytes);
std::optional<Orders> verified_orders(const Credentials& checker, ByteView owner_key,
                                      ByteView bytes);

// Of signed orders, of which the second may be empty. Two with one number, as from copies of the
// owner's key, have the same rank at all peers. None supersede those whose removal, rollback or
// plan they lack.
bool supersedes(ByteView orders, ByteView known);

bool is_removed(const Grant& grant, const Orders& orders);

// Of orders from two copies of the key: all removals, and the latest of everything else.
Orders merged(Orders one, Orders other);

// `conflicting`: from another copy of the owner's key. Only the owner can merge those.
enum class OrderNews : std::uint8_t { adopted, known, outdated, forged, conflicting };

class Authority {
 public:
  // Requires: the grant is well-formed.
  // `checker` is any peer's, and outlives this.
  Authority(Ownership ownership, const Credentials& checker);

  OrderNews hear(ByteView signed_orders);

  const Orders& orders() const { return orders_; }
  const Bytes& signed_orders() const { return ownership_.orders; }
  // All conflicting ones that it has heard, merged.
  const std::optional<Orders>& rival() const { return rival_; }
  const Grant& grant() const { return grant_; }
  // The latest one when this peer began, which its model follows.
  std::uint64_t rollback() const { return rollback_; }

  Badge badge(ByteView binding, Role role, const PeerId& self) const;
  // Nothing unless the sender holds the invite of a grant, and keeps to its role.
  std::optional<Grant> grant_of(const Hello& hello, ByteView binding, Role role) const;
  // Of a member that was admitted. A restored copy of the owner's key learns the names from these.
  void note_grant(const std::string& name, ByteView signed_grant);
  std::vector<Bytes> noted_grants() const;
  // Why a genuine grant admits nobody any more.
  std::optional<RefusalReason> objection_to(const Grant& grant) const;
  // Why this peer must leave the run. An observer has no model that a rollback could outdate.
  std::optional<Error> dismissal(bool is_observer) const;

 private:
  Ownership ownership_;
  const Credentials* checker_;
  Grant grant_;
  Orders orders_;
  std::optional<Orders> rival_;
  std::map<std::string, Bytes> noted_;
  std::uint64_t rollback_ = 0;
};

Error rolled_back_error();

}  // namespace moshpit
