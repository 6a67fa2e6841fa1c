#include "sim/swarm/simulated_host.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "sim/swarm/trainee.hpp"

namespace moshpit::sim {

SimulatedHost::SimulatedHost(Participant& participant, const RunPlan& plan, Study& study,
                             Settled settled)
    : loop_(participant.network().loop()),
      participant_(participant),
      study_(study),
      on_settled_(std::move(settled)),
      training_(plan, study.trained(), participant.averager().steps_begun(),
                read_little_endian<std::uint64_t>(participant.network().id().bytes)),
      driver_(training_, *this),
      bell_(loop_),
      settled_(loop_),
      over_(loop_),
      steps_made_(loop_) {}

RunSeen SimulatedHost::run() {
  return {std::max(participant_.averager().step_to_join(), run_is_at_), false, loop_.now()};
}

Duration SimulatedHost::measure(Side side, const std::function<void()>& work) {
  training_.take_passed();
  work();
  const Duration took = study_.time_of_pass(training_.take_passed());
  busy_until(side) = std::max(busy_until(side), loop_.now()) + took;
  return took;
}

void SimulatedHost::begin_step(StepRequest request) {
  steps_made_.spawn(make_step(std::move(request), steps_.emplace_back()));
}

std::optional<Result<StepOutcome>> SimulatedHost::take_outcome() {
  if (steps_.empty() || !steps_.front()) return std::nullopt;
  StepOutcome outcome = std::move(steps_.front()).value_or(StepOutcome());
  steps_.pop_front();
  return outcome;
}

void SimulatedHost::state_changed(const StepReport& report, bool /*was_loaded*/) {
  if (report.rounds.empty()) run_is_at_ = std::max(run_is_at_, report.step);
  on_settled_(report);
}

Task<> SimulatedHost::train() {
  training_.start();
  driver_.start();
  TaskGroup threads(loop_);
  threads.spawn(average());
  threads.spawn(ring_for_new_steps());
  threads.spawn(make_batches());
  co_await over_.wait();  // no deadline: that is the whole run
  steps_made_.cancel();
}

Task<> SimulatedHost::make_batches() {
  while (!training_.is_over(run()) && !study_.is_over()) {
    const Duration takes = study_.pause() + study_.takes();
    const Time ends = std::max(loop_.now(), busy_until(Side::training)) + takes;
    co_await loop_.sleep_until(ends);
    double samples = 0;
    for (int part = 0; part < study_.parts(); ++part) samples += study_.work();
    driver_.after_batch(samples);
    study_.exchanged();
    co_await wait_while_needed();
  }
  if (!study_.is_over()) {
    training_.hand_over_last_work(loop_.now());
    study_.exchanged();
  }
  over_.set();
}

Task<> SimulatedHost::wait_while_needed() {
  if (!driver_.must_wait()) co_return;
  const Time began = loop_.now();
  while (driver_.must_wait()) {
    settled_.reset();
    co_await settled_.wait();  // ends with the step's rounds
  }
  waited_ += loop_.now() - began;
  driver_.exchange();
  study_.exchanged();
}

Task<> SimulatedHost::average() {
  while (true) {
    bell_.reset();
    const AutoDriver::Wait wait = driver_.advance();
    settled_.set();
    if (wait.closes) break;
    const Time until = wait.until.value_or(loop_.now() + std::chrono::hours(1));
    co_await bell_.wait_until(until);
  }
  over_.set();
}

// Steps reach the loop in their order, as they do from a thread, and only after its passes.
Task<> SimulatedHost::make_step(StepRequest request, std::optional<StepOutcome>& outcome) {
  study_.handed_over(request);
  const Time ready = std::max(loop_.now(), busy_until(Side::averaging)) + study_.delay();
  const bool is_late = std::max(ready, arrives_) > loop_.now();
  arrives_ = is_late ? std::max(arrives_ + Duration{1}, ready) : ready;
  if (is_late) co_await loop_.sleep_until(arrives_);
  auto ended = co_await participant_.average(std::move(request));
  outcome = std::move(ended);
  bell_.set();
}

Task<> SimulatedHost::ring_for_new_steps() {
  while (true) {
    const std::uint64_t newest = participant_.averager().step_to_join();
    const Time later = loop_.now() + std::chrono::hours(1);
    co_await participant_.averager().await_step_to_join(newest, later);
    bell_.set();
  }
}

}  // namespace moshpit::sim
