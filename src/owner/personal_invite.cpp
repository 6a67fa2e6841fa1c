#include "owner/personal_invite.hpp"

#include <utility>

#include "loop/real_loop.hpp"
#include "net/authority.hpp"
#include "net/identity.hpp"

namespace moshpit {
namespace {

Error forged_invite() {
  return {ErrorCode::refused,
          "This invite was changed after the run's owner signed it: ask the owner for a new one."};
}

}  // namespace

Result<Membership> membership_from(const Invite& invite, const OrderStore& store,
                                   const std::string& machine) {
  Membership membership{
      .run = invite.run, .secret = invite.secret, .watch_only = invite.watch_only};
  if (!invite.personal) return membership;
  const PersonalPart& part = *invite.personal;
  if (part.private_key.size() != Identity::secret_size) return forged_invite();
  const Identity keys = Identity::from_secret(part.private_key);
  const auto grant = verified_grant(keys, part.owner_key, part.grant);
  if (!grant || grant->key != keys.public_key()) return forged_invite();
  auto orders = store.load(keys, part.owner_key);
  if (!orders) return orders.error();
  const auto sign = [key = part.private_key](ByteView statement) {
    return Identity::from_secret(key).sign(statement);
  };
  membership.ownership = {part.owner_key,       part.grant,         sign,
                          &RealLoop::unix_time, *std::move(orders), machine};
  if (auto dismissal = Authority(*membership.ownership, keys).dismissal(true)) return *dismissal;
  return membership;
}

}  // namespace moshpit
