#include "owner/signed_plan.hpp"

#include <fmt/format.h>

#include "base/fragments.hpp"
#include "peer/plan_terms.hpp"

namespace moshpit {
namespace {

// The settings are left out, because a program takes some of them from the run.
std::uint64_t digest_of_terms(RunPlan plan, bool has_length) {
  plan.settings.clear();
  if (!has_length) plan.steps = plan.samples = 0;
  return plan_digest(plan, {});
}

Error not_the_owners(const std::string& difference) {
  return {ErrorCode::incompatible,
          "The run's owner has signed another plan than this machine has: " + difference +
              ". Use the owner's script and arguments."};
}

}  // namespace

SignedPlan bound_to(SignedPlan signed_plan, const RunPlan& plan) {
  if (!has_signed_length(plan, signed_plan)) signed_plan.steps = signed_plan.samples = 0;
  signed_plan.elements = plan.elements;
  signed_plan.terms = digest_of_terms(plan, false);
  signed_plan.terms_and_length = digest_of_terms(plan, true);
  return signed_plan;
}

bool has_signed_length(const RunPlan& plan, const SignedPlan& signed_plan) {
  if (signed_plan.samples > 0) return plan.samples == signed_plan.samples;
  if (signed_plan.steps == 0) return true;
  return plan.samples == 0 && plan.steps == averaging_steps_for(plan, signed_plan.steps);
}

std::optional<Error> objection_to(const RunPlan& plan, const SignedPlan& signed_plan,
                                  const Grant& grant) {
  if (!has_signed_length(plan, signed_plan)) {
    return not_the_owners(
        fmt::format("the length is {} {} and not {}", signed_plan.steps + signed_plan.samples,
                    signed_plan.samples > 0 ? "samples" : "steps", length_in_words(plan)));
  }
  if (signed_plan.elements == 0 || !is_guest(grant)) return std::nullopt;
  if (plan.elements != signed_plan.elements) {
    return not_the_owners(
        fmt::format("the model has {} values and not {}", signed_plan.elements, plan.elements));
  }
  if (digest_of_terms(plan, false) != signed_plan.terms) {
    return not_the_owners("the mode or an averaging option differs");
  }
  const bool sets_length = signed_plan.steps + signed_plan.samples > 0;
  if (sets_length || digest_of_terms(plan, true) == signed_plan.terms_and_length) return {};
  return not_the_owners("the length is not " + length_in_words(plan));
}

}  // namespace moshpit
