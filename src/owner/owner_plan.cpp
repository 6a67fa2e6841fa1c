// Owner::sign_plan() (moshpit/owner.hpp).
#include <fmt/format.h>
#include <utility>

#include "moshpit/typed_path.hpp"
#include "moshpit/weights.hpp"
#include "owner/owner_session.hpp"
#include "owner/signed_plan.hpp"
#include "peer/plan_terms.hpp"

namespace moshpit {
namespace {

Error cannot_sign(const std::string& why) { return {ErrorCode::invalid_argument, why}; }

Result<std::optional<RunPlan>> plan_in(const std::string& checkpoint) {
  if (checkpoint.empty()) return std::optional<RunPlan>();
  const auto path = typed_path_or_url(checkpoint);
  const auto loaded = path ? load_file_or_newest(*path) : path.error();
  if (!loaded) return loaded.error();
  return std::optional(loaded->checkpoint.plan);
}

Result<SignedPlan> plan_to_sign(SignedPlan next, const std::optional<RunPlan>& plan,
                                const RunLength& length) {
  const bool sets_length = length.steps + length.samples > 0;
  if (!plan && !sets_length) {
    return cannot_sign(
        "No trainer answers, so there is no plan to sign. Start one, or name a checkpoint.");
  }
  if (plan && sets_length && (plan->samples > 0) != (length.samples > 0)) {
    return cannot_sign("The run's length is " + length_in_words(*plan) + ": give the new one in " +
                       (plan->samples > 0 ? "samples." : "steps."));
  }
  if (plan) next = bound_to(next, *plan);
  if (sets_length) next.steps = length.steps, next.samples = length.samples;
  return next;
}

}  // namespace

Result<OrderReceipt> Owner::sign_plan(const RunLength& length,
                                      const std::string& checkpoint) const {
  if (length.steps > 0 && length.samples > 0) {
    return cannot_sign("Give the run's length in steps or in samples, not in both.");
  }
  if (length.steps > SignedPlan::most_steps || length.samples > SignedPlan::most_samples) {
    return cannot_sign("A run has at most 2^31 steps or 2^53 samples.");
  }
  const auto saved = plan_in(checkpoint);
  auto session = saved ? Session::open(*this) : saved.error();
  if (!session) return session.error();
  const std::optional<RunPlan> live = session->live_plan();
  Orders orders = session->next_orders();
  const auto plan = plan_to_sign(orders.plan, *saved ? *saved : live, length);
  if (!plan) return plan.error();
  if (live && objection_to(*live, *plan, Grant{})) {
    return cannot_sign(
        "Machines are training with another plan or length, which a live run cannot change. Run "
        "'moshpit stop', repeat this command, and start them again.");
  }
  orders.plan = *plan;
  orders.plan.order = orders.number;
  const std::uint64_t amount = length.steps + length.samples;
  if (amount == 0) return session->give(orders, "fixes the run's model, options and length");
  if (orders.command == RunCommand::stop) orders.command = RunCommand::train;
  return session->give(orders, fmt::format("sets the run's length to {} {}", amount,
                                           length.samples > 0 ? "samples" : "steps"));
}

}  // namespace moshpit
