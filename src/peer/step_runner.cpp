#include "peer/step_runner.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "base/fragments.hpp"
#include "replica/merge.hpp"

namespace moshpit {
namespace {

// The clock is looked at when it moves; this only bounds one wait.
constexpr Duration clock_wait = std::chrono::hours(1);

// In auto mode a whole group may have no weight. Its verdict and its state count all the same.
bool has_missed_the_others(const RunPlan& plan, const StepReport& report) {
  const auto averaged = [&](const RoundReport& round) {
    return round.outcome == RoundOutcome::averaged ||
           (plan.mode == TrainingMode::automatic && round.view.count() > 1);
  };
  return !report.rounds.empty() && std::ranges::none_of(report.rounds, averaged);
}

}  // namespace

Task<StepOutcome> StepRunner::average(StepRequest request) {
  const bool next = request.step == 0;
  if (next && keeps_up_.running() == 0) {
    most_left_out_ *= 2;  // it had not stopped: it averages that seldom
    keeps_up_.spawn(keep_up());
  }
  const bool may_be_late = next || (!request.unhurried && averager_.newest_step() >= request.step);
  StepRequest again = request;
  again.values = {};  // come back with the outcome
  again.content = 0;
  again.step = 0;
  auto outcome = co_await average_once(std::move(request));
  if (!may_be_late || !has_missed_the_others(plan_, outcome.report)) co_return outcome;
  // Who names a step trains beside it, comes late by nature, and must not call the others to the
  // next one: it is there when they begin.
  if (keeper_ != nullptr && !next) co_return outcome;
  if (!next) co_await await_next_step(outcome.report.step);
  const std::uint64_t newest = averager_.newest_step();
  const bool is_called = !next && is_last(newest);
  if (averager_.steps_begun() > outcome.report.step) co_return outcome;  // beside this one
  if (newest <= outcome.report.step || is_called) co_return outcome;
  again.values = std::move(outcome.values);
  auto with_the_others = co_await average_once(std::move(again));
  co_return with_the_others;
}

// To the last step of the run all who train are called.
bool StepRunner::is_last(std::uint64_t step) const {
  return plan_.steps > 0 && step >= plan_.steps;
}

Task<> StepRunner::await_next_step(std::uint64_t step) {
  if (is_last(step + 1) || !averager_.anybody_there()) co_return;
  const Time until = network_.loop().now() + averager_.for_latecomers();
  co_await averager_.await_newer_step(step, until);
}

// Who averages now and then, and leaves out a step that others make, would come to a step that is
// over the next time, and so on for ever. Ends when this peer seems to have stopped.
Task<> StepRunner::keep_up() {
  Loop& loop = network_.loop();
  int left_out = 0;
  while (left_out < most_left_out_) {
    const std::uint64_t begun = averager_.steps_begun();
    const Time later = loop.now() + clock_wait;
    co_await averager_.await_newer_step(begun, later);
    const std::uint64_t newest = averager_.newest_step();
    if (newest <= begun) continue;
    const Time over = loop.now() + Patience::first_round_waits();
    co_await averager_.await_newer_step(newest, over);
    left_out = averager_.leave_out(newest) ? left_out + 1 : 0;
  }
}

Task<StepOutcome> StepRunner::average_once(StepRequest request) {
  if (request.rounds == 0) request.rounds = plan_.rounds;
  request.step = averager_.coming_step(request.step);
  if (averaged_at(plan_, request.step) != request.what ||
      fragment_at(plan_, request.step) != request.fragment) {
    StepOutcome elsewhere;
    elsewhere.report.step = request.step;
    co_return elsewhere;
  }
  progress_.hand_over();
  const StepOrder::Entry entry = averager_.enter(request.step);
  Task<StepOutcome> step = request.submission ? average_reviewed(std::move(request))
                                              : averager_.step(std::move(request));
  progress_.turn_to(Activity::averaging, [this] { return averager_.explain(); });
  auto outcome = co_await step;
  progress_.turn_to(Activity::training);
  progress_.step_ended(outcome);
  for (const RoundReport& round : outcome.report.rounds) {
    for (const PeerId& member : round.members) donor_.is_level(member);
  }
  // Where nobody works beside an averaging step, work begins again now.
  if (plan_.overlap == 0) progress_.hand_over();
  co_return outcome;
}

Task<StepOutcome> StepRunner::average_reviewed(StepRequest request) {
  Admission admission(request, plan_.outlier_factor);
  const std::uint32_t fragment = request.fragment;
  std::vector<StepAnchor> anchors;
  if (keeper_ != nullptr) anchors = keeper_->step_begins(request, admission);
  auto outcome = co_await averager_.step(std::move(request), &admission);
  if (admission.needs_group_again()) {
    if (keeper_ != nullptr)
      keeper_->merge_begins(fragment, anchors, outcome.report.rounds.back().members);
    ReplicaMerge merge(network_.loop(), averager_, plan_, fragment, admission);
    const std::uint64_t received = co_await merge.run(anchors);
    bytes_of_weights_ += received;
  }
  Review review = admission.review();
  review.can_overlap = averager_.can_overlap();
  review.round_trip = network_.usual_round_trip();
  review.bandwidth_limit = network_.line_limit();
  if (keeper_ != nullptr) keeper_->step_ended(anchors, outcome.report, admission, review);
  outcome.review = std::make_shared<const Review>(std::move(review));
  co_return outcome;
}

}  // namespace moshpit
