#include <algorithm>
#include <utility>

#include "average/averager.hpp"
#include "fleet/called_step.hpp"

namespace moshpit {

// The part of Averager that makes a round of auto mode.
Task<RoundReport> Averager::fleet_round(RoundTime time, WeightedVector& vector,
                                        const Submission* submission) {
  Reviewer* const reviewer = reviewer_;  // the next step may replace it
  const Time began = network_.loop().now();
  if (observer_) observer_->round_begins(time, vector);
  const auto start = co_await fleet_->begin(time.step, submission, content_, vector, reviewer);
  const Duration matching = network_.loop().now() - began;
  if (reviewer && !start.group) reviewer->group_formed(nullptr, fleet_grid(1), vector);
  if (start.group) encounters_.met(network_.loop().now(), *start.group);
  co_await order_.until_oldest(time.step);
  auto report = co_await carry_out(start, vector, reviewer);
  fleet_->end(time.step, report.view.any());
  report.time = time;
  report.grid = fleet_grid(report.members.size());
  report.group = place();
  report.matching = matching;
  if (report.view.count() > 1) surveyor_.count_group(report.members);
  if (reviewer) reviewer->round_ended(report);
  if (observer_) observer_->round_ended(report, vector);
  co_return report;
}

// A listener cannot get a state that the attendees average, unless it holds that already.
Task<RoundReport> Averager::carry_out(FleetMember::Start start, WeightedVector& vector,
                                      Reviewer* reviewer) {
  if (start.has_exchange) {
    auto report = co_await fleet_->exchange(*start.group, vector, reviewer);
    all_reduce_.learn_from(report);
    co_return report;
  }
  const bool agrees = start.group && content_ != 0 && start.group->content == content_;
  if (start.is_missed || (start.group && !start.attends && !agrees)) {
    Group alone;
    alone.members = {network_.self()};
    co_return failed_round(start.group.value_or(alone), network_.loop().now());
  }
  auto report = co_await reduce(std::move(start.group), vector);
  co_return report;
}

Grid Averager::fleet_grid(std::size_t peers) {
  return Grid::fitting(std::clamp<std::size_t>(peers, 2, group_size_limit), group_size_limit);
}

void Averager::resume_after(std::uint64_t step) {
  learn_clock(step);
  fleet_->resume_after(clock_);
  matchmaking_.clock_moved().set();
}

Task<> Averager::await_step_to_join(std::uint64_t other_than, Time deadline) {
  Event& moved = matchmaking_.clock_moved();
  while (step_to_join() == other_than && network_.loop().now() < deadline) {
    moved.reset();
    co_await moved.wait_until(deadline);
  }
}

}  // namespace moshpit
