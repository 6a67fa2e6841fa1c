// The plan that a run's owner has signed, and which machines it admits. Pure functions.
#pragma once

#include <optional>

#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"
#include "wire/order_messages.hpp"

namespace moshpit {

// With the model and the options of `plan`. It keeps a signed length that the plan has.
SignedPlan bound_to(SignedPlan signed_plan, const RunPlan& plan);

// True if the owner has set no length.
bool has_signed_length(const RunPlan& plan, const SignedPlan& signed_plan);

// ErrorCode::incompatible if a machine may not train with this plan. The owner's own machines need
// only the length, so that they can bring a new plan for the owner to sign.
std::optional<Error> objection_to(const RunPlan& plan, const SignedPlan& signed_plan,
                                  const Grant& grant);

}  // namespace moshpit
