#include "net/authority.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/assert.hpp"

namespace moshpit {
namespace {

constexpr std::string_view grant_label = "moshpit grant 1";
constexpr std::string_view orders_label = "moshpit orders 1";

Digest owners_statement(std::string_view label, ByteView content) {
  return Hasher().add(as_bytes(label)).add(content).digest();
}

Bytes with_signature(const Credentials& owner, std::string_view label, Bytes content) {
  append(content, owner.sign(owners_statement(label, content)));
  return content;
}

// Requires: room for a signature.
bool is_signed(const Credentials& checker, ByteView key, std::string_view label, ByteView bytes) {
  const ByteView content = bytes.first(bytes.size() - owner_signature_size);
  return checker.verify(key, owners_statement(label, content), bytes.last(owner_signature_size));
}

Digest holders_statement(ByteView binding, Role role, const PeerId& holder) {
  return Hasher()
      .add(as_bytes("moshpit grant holder 1"))
      .add(binding)
      .add(static_cast<std::uint64_t>(role))
      .add(holder.bytes)
      .digest();
}

bool has_removals_of(const Orders& orders, const Orders& other) {
  return std::ranges::all_of(other.removals, [&orders](const Removal& wanted) {
    return std::ranges::any_of(orders.removals, [&wanted](const Removal& one) {
      return one.name == wanted.name && one.order >= wanted.order;
    });
  });
}

}  // namespace

RunId owned_run_id(ByteView owner_key) {
  return RunId{Hasher().add(as_bytes("owned run")).add(owner_key).digest()};
}

Bytes signed_by(const Credentials& owner, const Grant& grant) {
  return with_signature(owner, grant_label, encode(grant));
}

Bytes signed_by(const Credentials& owner, const Orders& orders) {
  return with_signature(owner, orders_label, encode(orders));
}

std::optional<Grant> verified_grant(const Credentials& checker, ByteView owner_key,
                                    ByteView bytes) {
  auto grant = decode_signed_grant(bytes);
  return grant && is_signed(checker, owner_key, grant_label, bytes) ? grant : std::nullopt;
}

std::optional<Orders> verified_orders(const Credentials& checker, ByteView owner_key,
                                      ByteView bytes) {
  auto orders = decode_signed_orders(bytes);
  return orders && is_signed(checker, owner_key, orders_label, bytes) ? orders : std::nullopt;
}

bool supersedes(ByteView orders, ByteView known) {
  const Orders next = decode_signed_orders(orders).value_or(Orders());
  const Orders last = decode_signed_orders(known).value_or(Orders());
  return std::pair(next.number, as_text(orders)) > std::pair(last.number, as_text(known)) &&
         next.rollback.order >= last.rollback.order && next.plan.order >= last.plan.order &&
         has_removals_of(next, last);
}

Orders merged(Orders one, Orders other) {
  if (other.number > one.number) std::swap(one, other);
  if (other.rollback.order > one.rollback.order) one.rollback = other.rollback;
  if (other.plan.order > one.plan.order) one.plan = other.plan;
  for (const Removal& removal : other.removals) {
    const auto known = std::ranges::find(one.removals, removal.name, &Removal::name);
    if (known == one.removals.end()) {
      one.removals.push_back(removal);
    } else {
      known->order = std::max(known->order, removal.order);
    }
  }
  return one;
}

bool is_removed(const Grant& grant, const Orders& orders) {
  const auto voids_it = [&grant](const Removal& removal) {
    return removal.name == grant.name && removal.order > grant.after_order;
  };
  return grant.role != GrantRole::owner && std::ranges::any_of(orders.removals, voids_it);
}

Authority::Authority(Ownership ownership, const Credentials& checker)
    : ownership_(std::move(ownership)), checker_(&checker) {
  auto grant = decode_signed_grant(ownership_.grant);
  MOSHPIT_ASSERT(grant);
  grant_ = *std::move(grant);
  hear(std::exchange(ownership_.orders, {}));
  rollback_ = orders_.rollback.order;
}

OrderNews Authority::hear(ByteView signed_orders) {
  if (same_bytes(signed_orders, ownership_.orders)) return OrderNews::known;
  if (signed_orders.empty()) return OrderNews::outdated;
  auto orders = verified_orders(*checker_, ownership_.owner_key, signed_orders);
  if (!orders) return OrderNews::forged;
  if (supersedes(ownership_.orders, signed_orders)) return OrderNews::outdated;
  if (!supersedes(signed_orders, ownership_.orders)) {
    rival_ = merged(*std::move(orders), rival_.value_or(Orders()));
    return OrderNews::conflicting;
  }
  orders_ = *std::move(orders);
  ownership_.orders = to_bytes(signed_orders);
  return OrderNews::adopted;
}

Badge Authority::badge(ByteView binding, Role role, const PeerId& self) const {
  return {ownership_.grant, ownership_.sign(holders_statement(binding, role, self)),
          ownership_.orders, rollback_, ownership_.machine};
}

std::optional<Grant> Authority::grant_of(const Hello& hello, ByteView binding, Role role) const {
  const Credentials& checker = *checker_;
  auto grant = verified_grant(checker, ownership_.owner_key, hello.badge.grant);
  if (!grant) return std::nullopt;
  const bool keeps_to_role = grant->role == GrantRole::member ||
                             (hello.observer && hello.helper == (grant->role == GrantRole::helper));
  const Digest statement = holders_statement(binding, role, hello.sender.id);
  return keeps_to_role && checker.verify(grant->key, statement, hello.badge.proof) ? grant
                                                                                   : std::nullopt;
}

void Authority::note_grant(const std::string& name, ByteView signed_grant) {
  if (noted_.size() < Roster::most_linked) noted_.try_emplace(name, to_bytes(signed_grant));
}

std::vector<Bytes> Authority::noted_grants() const {
  std::vector<Bytes> grants;
  grants.reserve(noted_.size());
  for (const auto& [name, grant] : noted_) grants.push_back(grant);
  return grants;
}

std::optional<RefusalReason> Authority::objection_to(const Grant& grant) const {
  if (is_removed(grant, orders_)) return RefusalReason::removed;
  if (grant.expires > 0 && ownership_.unix_time() >= grant.expires) return RefusalReason::expired;
  return std::nullopt;
}

std::optional<Error> Authority::dismissal(bool is_observer) const {
  if (const auto objection = objection_to(grant_)) {
    const char* const fate = objection == RefusalReason::removed
                                 ? "' was removed by the run's owner"
                                 : "' has expired, if this machine's clock is right";
    return Error(ErrorCode::refused,
                 "The invite of '" + grant_.name + fate + ": ask the owner for a new one.",
                 ErrorCause::dismissed);
  }
  if (!is_observer && orders_.rollback.order != rollback_) return rolled_back_error();
  return std::nullopt;
}

Error rolled_back_error() {
  return {ErrorCode::cancelled,
          "The owner has rolled the run back, so this machine must enter it again.",
          ErrorCause::rolled_back};
}

}  // namespace moshpit
