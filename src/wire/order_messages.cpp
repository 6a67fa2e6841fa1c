#include "wire/order_messages.hpp"

#include <algorithm>
#include <utility>

#include "base/plain_text.hpp"
#include "moshpit/health.hpp"
#include "order.pb.h"
#include "wire/common.hpp"

namespace moshpit {
namespace {

bool is_member_name(const std::string& name) {
  return !name.empty() && plain_text(name, peer_name_limit) == name;
}

template <class Message>
bool parse_signed(Message& message, ByteView bytes) {
  return bytes.size() > owner_signature_size &&
         parse(message, bytes.first(bytes.size() - owner_signature_size));
}

void put_plan(const SignedPlan& plan, wire::SignedPlan& message) {
  message.set_order(plan.order);
  message.set_elements(plan.elements);
  message.set_terms(plan.terms);
  message.set_terms_and_length(plan.terms_and_length);
  message.set_steps(plan.steps);
  message.set_samples(plan.samples);
}

std::optional<SignedPlan> signed_plan_from(const wire::SignedPlan& plan, std::uint64_t order) {
  if (plan.order() == 0) return SignedPlan();
  if (plan.order() > order || (plan.steps() > 0 && plan.samples() > 0) ||
      plan.steps() > SignedPlan::most_steps || plan.samples() > SignedPlan::most_samples) {
    return std::nullopt;
  }
  return SignedPlan{plan.order(), plan.elements(), plan.terms(), plan.terms_and_length(),
                    plan.steps(), plan.samples()};
}

}  // namespace

Bytes encode(const Grant& grant) {
  wire::Grant message;
  message.set_name(grant.name);
  message.set_role(static_cast<std::uint32_t>(grant.role));
  message.set_key(std::string(as_text(grant.key)));
  message.set_expires(grant.expires);
  message.set_after_order(grant.after_order);
  return serialise(message);
}

std::optional<Grant> decode_signed_grant(ByteView bytes) {
  wire::Grant message;
  if (!parse_signed(message, bytes) || !is_member_name(message.name())) return std::nullopt;
  const bool has_role =
      message.role() > 0 && message.role() <= static_cast<std::uint32_t>(GrantRole::owner);
  if (!has_role || message.key().size() != signing_key_size) return std::nullopt;
  return Grant{message.name(), static_cast<GrantRole>(message.role()), to_bytes(message.key()),
               message.expires(), message.after_order()};
}

Bytes encode(const Orders& orders) {
  wire::Orders message;
  message.set_number(orders.number);
  message.set_state(static_cast<std::uint32_t>(orders.command));
  for (const Removal& removal : orders.removals) {
    wire::Removal& one = *message.add_removals();
    one.set_name(removal.name);
    one.set_order(removal.order);
  }
  if (orders.plan.order > 0) put_plan(orders.plan, *message.mutable_plan());
  if (orders.rollback.order > 0) {
    message.set_rollback(orders.rollback.order);
    message.set_rollback_size(orders.rollback.size);
    message.set_rollback_digest(to_wire(orders.rollback.digest));
  }
  return serialise(message);
}

std::optional<Orders> decode_signed_orders(ByteView bytes) {
  wire::Orders message;
  if (!parse_signed(message, bytes) || message.number() == 0) return std::nullopt;
  if (message.state() > static_cast<std::uint32_t>(RunCommand::stop) ||
      std::cmp_greater(message.removals_size(), Orders::most_removals)) {
    return std::nullopt;
  }
  const auto plan = signed_plan_from(message.plan(), message.number());
  if (!plan) return std::nullopt;
  Orders orders{message.number(), static_cast<RunCommand>(message.state()), {}, {}, *plan};
  for (const wire::Removal& removal : message.removals()) {
    if (!is_member_name(removal.name())) return std::nullopt;
    orders.removals.push_back({removal.name(), removal.order()});
  }
  if (message.rollback() == 0) return orders;
  const auto digest = digest_from_wire(message.rollback_digest());
  if (!digest || message.rollback() > orders.number) return std::nullopt;
  orders.rollback = {message.rollback(), message.rollback_size(), *digest};
  return orders;
}

Bytes encode(const Roster& roster) {
  wire::Roster message;
  message.set_order(roster.order);
  message.set_has_rollback(roster.has_rollback);
  for (const RosterEntry& entry : roster.linked) {
    if (std::cmp_equal(message.linked_size(), Roster::most_linked)) break;
    wire::RosterEntry& one = *message.add_linked();
    to_wire(entry.contact, *one.mutable_contact());
    one.set_member(entry.member);
    one.set_machine(entry.machine);
    one.set_helper(entry.is_helper);
  }
  for (const Bytes& grant : roster.grants) message.add_grants(std::string(as_text(grant)));
  return serialise(message);
}

std::optional<Roster> decode_roster(ByteView bytes) {
  wire::Roster message;
  if (!parse(message, bytes) ||
      std::cmp_greater(std::max(message.linked_size(), message.grants_size()),
                       Roster::most_linked)) {
    return std::nullopt;
  }
  Roster roster{message.order(), message.has_rollback()};
  for (const wire::RosterEntry& one : message.linked()) {
    auto contact = contact_from_wire(one.contact());
    if (!contact || !is_member_name(one.member())) return std::nullopt;
    roster.linked.push_back({*std::move(contact), one.member(),
                             plain_text(one.machine(), peer_name_limit), one.helper()});
  }
  for (const std::string& grant : message.grants()) roster.grants.push_back(to_bytes(grant));
  return roster;
}

Bytes encode(const BlockQuestion& question) {
  wire::BlockQuestion message;
  message.set_number(question.number);
  message.set_offset(question.offset);
  return serialise(message);
}

std::optional<BlockQuestion> decode_block_question(ByteView bytes) {
  wire::BlockQuestion message;
  if (!parse(message, bytes)) return std::nullopt;
  return BlockQuestion{message.number(), message.offset()};
}

}  // namespace moshpit
