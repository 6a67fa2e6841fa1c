// Authority: what the owner of a run has signed, as one peer knows it, and whom that admits. It
// does no I/O. One thread: the loop's.
//
// The owner signs a grant for each personal invite. A grant names a public key, whose private half
// is in the invite, so a peer that has seen a grant cannot use it. Orders only ever advance.
#pragma once

#include <cstdint>
#include <optional>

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
// owner's key, have the same rank at all peers.
bool supersedes(ByteView orders, ByteView known);

bool is_removed(const Grant& grant, const Orders& orders);

enum class OrderNews : std::uint8_t { adopted, known, outdated, forged };

class Authority {
 public:
  // Requires: the grant is well-formed.
  // `checker` is any peer's, and outlives this.
  Authority(Ownership ownership, const Credentials& checker);

  OrderNews hear(ByteView signed_orders);

  const Orders& orders() const { return orders_; }
  const Bytes& signed_orders() const { return ownership_.orders; }
  const Grant& grant() const { return grant_; }
  // The latest one when this peer began, which its model follows.
  std::uint64_t rollback() const { return rollback_; }

  Badge badge(ByteView binding, Role role, const PeerId& self) const;
  // Nothing unless the sender holds the invite of a grant, and keeps to its role.
  std::optional<Grant> grant_of(const Hello& hello, ByteView binding, Role role) const;
  // Why a genuine grant admits nobody any more.
  std::optional<RefusalReason> objection_to(const Grant& grant) const;
  // Why this peer must leave the run. An observer has no model that a rollback could outdate.
  std::optional<Error> dismissal(bool is_observer) const;

 private:
  Ownership ownership_;
  const Credentials* checker_;
  Grant grant_;
  Orders orders_;
  std::uint64_t rollback_ = 0;
};

Error rolled_back_error();

}  // namespace moshpit
