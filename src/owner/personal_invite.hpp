// From an invite to what a Network needs of it, with the owner's part if it has one. Any thread.
#pragma once

#include <optional>
#include <string>

#include "moshpit/invite.hpp"
#include "moshpit/result.hpp"
#include "net/membership.hpp"
#include "owner/order_store.hpp"

namespace moshpit {

bool is_for_helper(const Invite& invite);

// With the orders that the store has. Errors: refused if the invite is forged or void, and those
// of the store. Requires: Identity::check_system() has passed.
Result<Membership> membership_from(const Invite& invite, const OrderStore& store,
                                   const std::string& machine);

}  // namespace moshpit
