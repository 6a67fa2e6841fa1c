// owners_terms() (moshpit/owner.hpp).
#include "moshpit/owner.hpp"
#include "net/authority.hpp"
#include "owner/signed_plan.hpp"
#include "owner/visit.hpp"

namespace moshpit {

OwnersTerms owners_terms(const Invite& invite, const std::string& folder) {
  if (!invite.personal || !Identity::check_system()) return {};
  OwnersTerms terms{.is_guest =
                        is_guest(decode_signed_grant(invite.personal->grant).value_or(Grant{}))};
  const auto visit = Visit::open(invite, folder);
  if (!visit) return terms;  // entering the run gives that error
  (*visit)->exchange_orders();
  const SignedPlan& plan = (*visit)->orders().plan;
  terms.length = {plan.steps, plan.samples};
  return terms;
}

}  // namespace moshpit
