#include "fleet/fleet_member.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/codec_traits.hpp"
#include "base/fragments.hpp"
#include "fleet/fleet_service.hpp"
#include "fleet/link_gauge.hpp"

namespace moshpit {
namespace {

// A live leader calls a step sooner, and seals it sooner after its last result.
constexpr Duration longest_wait_for_leader = std::chrono::minutes(3);
// A member that has not caught up by then never will, unless the others wait for it.
constexpr Duration longest_catching_up = std::chrono::seconds(2);

// A leader holds all that it has sealed. A new one may lack an earlier step, and fail this one too.
bool has_lasting_leader(const CalledStep& step, StepBook& book) {
  const CalledStep* const earlier = book.find(step.lineup.call().step - most_steps_at_once);
  return earlier != nullptr && earlier->lineup.leader() == step.lineup.leader();
}

Time latest_news_of(const CalledStep& step) {
  return std::max(step.called + step.exchange->until_last_result(), step.latest_contribution);
}

}  // namespace

FleetMember::FleetMember(Network& network, Directory& directory, Matchmaking& clock,
                         const RunId& run, RunPlan plan)
    : network_(network),
      plan_(std::move(plan)),
      service_(std::make_unique<FleetService>(network, directory, clock, run, plan_)),
      gauge_(std::make_unique<LinkGauge>()) {}

FleetMember::~FleetMember() = default;

// --- coming and going ---

void FleetMember::enrol() { service_->enrol(false, false); }

bool FleetMember::is_enrolled() const { return service_->is_enrolled(); }

bool FleetMember::is_settled() const { return is_enrolled() && !service_->is_looking_around(); }

void FleetMember::withdraw() {
  service_->withdraw();
  *gauge_ = {};
  is_in_sequence_ = false;
}

void FleetMember::listen() { service_->enrol(true, false); }

bool FleetMember::listens() const { return service_->listens(); }

std::optional<std::uint64_t> FleetMember::listens_after() const {
  if (!listens() || !service_->is_in_company()) return std::nullopt;
  return service_->book().is_whole_after();
}

bool FleetMember::take_refusal() { return service_->take_refusal(); }

void FleetMember::resume_after(std::uint64_t step) {
  service_->book().release(step);
  is_in_sequence_ = listens_after().value_or(step + 1) <= step;
  behind_since_.reset();
}

void FleetMember::set_neighbors(Neighbors neighbors) {
  service_->set_neighbors(std::move(neighbors));
}

// The rumour of a step can overtake the leader's calls of those before it.
std::uint64_t FleetMember::step_to_join(std::uint64_t latest, std::uint64_t newest) const {
  if (!is_in_sequence_ || newest <= latest) return newest;
  if (const auto called = service_->book().first_after(latest)) return *called;
  if (service_->due() > latest && !service_->is_passed(service_->due())) return service_->due();
  const bool is_near = newest <= latest + std::uint64_t{2} * plan_.fragments && size() > 1;
  return is_near && !service_->is_passed(latest + 1) ? latest + 1 : newest;
}

Task<> FleetMember::await_due(std::uint64_t step) {
  while (service_->due() < step && !service_->is_passed(step))
    co_await service_->news().wait();  // the caller cancels it
}

std::size_t FleetMember::size() const { return service_->book().members().size(); }

bool FleetMember::sets_the_pace() const { return size() > 2 && gauge_->sets_the_pace(); }

void FleetMember::excuse_link() { gauge_->excuse(); }

std::string FleetMember::explain() const { return service_->explain(); }

// --- a step ---

void FleetMember::announce(std::uint64_t step, const Submission* submission, std::uint64_t content,
                           const Reviewer* reviewer) {
  const Time now = network_.loop().now();
  const CalledStep* const called = service_->book().find(step);
  const bool is_behind =
      is_in_sequence_ && called != nullptr && called->exchange && called->is_over();
  behind_since_ = is_behind ? behind_since_.value_or(now) : std::optional<Time>();
  const bool is_packed = submission != nullptr && !submission->change.empty();
  service_->enrol(true, true);
  service_->announce({.step = step,
                      .note = reviewer != nullptr ? reviewer->note() : Bytes(),
                      .content = content,
                      .is_packed = is_packed,
                      .is_catching_up = is_behind && now < *behind_since_ + longest_catching_up,
                      .speed = static_cast<float>(gauge_->speed()),
                      .times = gauge_->latest()});
  if (!is_packed || service_->is_passed(step)) return;
  const double share = submission->provenance.tempo ? gauge_->share_to_send() : 1;
  service_->book().offer(step, {submission->change, submission->moments, submission->buffers},
                         submission->carry, share);
}

Task<FleetMember::Start> FleetMember::begin(std::uint64_t step, const Submission* submission,
                                            std::uint64_t content, WeightedVector& vector,
                                            Reviewer* reviewer) {
  latest_begun_ = step;
  announce(step, submission, content, reviewer);
  const Time deadline = network_.loop().now() + longest_wait_for_leader;
  while (!service_->is_passed(step) && network_.loop().now() < deadline)
    co_await service_->news().wait_until(deadline);
  co_return start_of(step, vector, reviewer);
}

FleetMember::Start FleetMember::start_of(std::uint64_t step, WeightedVector& vector,
                                         Reviewer* reviewer) {
  CalledStep* const called = service_->book().find(step);
  if (called == nullptr) return {.is_missed = true};
  if (called->lineup.members().size() == 1) return {};
  Group group = called->lineup.group();
  if (called->ruling.common.tempo) local_step_ = called->ruling.common.tempo->costs.local_step;
  if (called->exchange.has_value() == vector.packed.empty()) return {.is_missed = true};
  if (reviewer != nullptr && !reviewer->ruled(group, std::exchange(called->ruling, {}), vector))
    return {.is_missed = true};
  is_in_sequence_ = true;
  return {std::move(group), false, called->lineup.attends(), called->exchange.has_value()};
}

Task<RoundReport> FleetMember::exchange(Group group, WeightedVector& vector, Reviewer* reviewer) {
  const std::uint64_t number = group.time.step;
  CalledStep* step = service_->book().find(number);
  const bool is_backlog = step == nullptr || step->is_over();
  for (; step != nullptr && !step->is_over(); step = service_->book().find(number)) {
    const Time deadline = latest_news_of(*step) + longest_wait_for_leader;
    if (network_.loop().now() >= deadline) step->exchange->fail();
    co_await service_->news().wait_until(deadline);
  }
  const Time now = network_.loop().this_instant();
  const bool is_of_use = number > fails_until_ || reviewer->needs_group_again();
  if (step != nullptr &&
      (is_of_use ? !step->exchange->is_complete() : has_lasting_leader(*step, service_->book())))
    reviewer->missed_mean(step->exchange->counted());
  if (step == nullptr || !is_of_use) co_return failed_round(group, now);
  RoundReport report = step->report(now);
  if (step->exchange->is_complete()) {
    // In a larger fleet a listener has missed nothing, and late results may be a relay's fault.
    if (!is_backlog && !step->lineup.attends() && size() <= group_size_limit)
      gauge_->listened(step->measured(local_step_), step->called);
    StepVectors means = step->exchange->values().vectors_of(step->exchange->results());
    vector.packed = std::move(means.change);
    reviewer->exchanged(std::move(means.moments), std::move(means.buffers), measure(*step));
  }
  co_return report;
}

// Returns for how long the step's bytes would fill this member's uplink, or 0.
Duration FleetMember::measure(CalledStep& step) {
  if (!step.lineup.attends()) return {};  // its replay or its backlog has shared the link
  const double bits = bits_per_value(step.exchange->values().codec());
  gauge_->step_ended(step.measured(local_step_));
  return from_seconds(gauge_->sending() * bits);
}

void FleetMember::end(std::uint64_t step, bool is_applied) {
  is_in_sequence_ = is_applied;
  if (is_applied) fails_until_ = 0;  // after a merge, the replica lacks nothing
  if (!is_applied && step > fails_until_ && size() > 1) fails_until_ = latest_begun_;
  service_->book().release(step);
}

}  // namespace moshpit
