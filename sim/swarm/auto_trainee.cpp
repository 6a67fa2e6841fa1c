#include "sim/swarm/auto_trainee.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "loop/task_group.hpp"
#include "sim/swarm/trainee.hpp"

namespace moshpit::sim {

AutoTrainee::AutoTrainee(Participant& participant, const RunPlan& plan, Study& study,
                         Settled settled)
    : loop_(participant.network().loop()),
      participant_(participant),
      study_(study),
      on_settled_(std::move(settled)),
      machine_(plan, study.trained(), participant.averager().steps_begun(), loop_.now()),
      bell_(loop_),
      settled_(loop_),
      over_(loop_) {}

Training::Run AutoTrainee::run() {
  return {std::max(participant_.averager().newest_step(), run_is_at_), false, loop_.now()};
}

Task<> AutoTrainee::train() {
  machine_.replace_model();
  TaskGroup threads(loop_);
  threads.spawn(average());
  threads.spawn(ring_for_new_steps());
  threads.spawn(make_batches());
  co_await over_.wait();  // no deadline: that is the whole run
}

Task<> AutoTrainee::make_batches() {
  while (!machine_.is_over(run()) && !study_.is_over()) {
    const Duration takes = study_.pause() + study_.takes();
    co_await loop_.sleep_for(takes);
    double samples = 0;
    for (int part = 0; part < study_.parts(); ++part) samples += study_.work();
    machine_.add_batch(samples, loop_.now());
    study_.batch_added();
    exchange();
    while (machine_.must_wait(run())) {
      settled_.reset();
      const Time began = loop_.now();
      co_await settled_.wait();  // ends with the step's rounds
      waited_ += loop_.now() - began;
      exchange();
    }
  }
  if (!study_.is_over()) {
    machine_.exchange_all();
    study_.exchanged();
  }
  over_.set();
}

void AutoTrainee::exchange() {
  machine_.exchange(loop_.now());
  study_.exchanged();
  bell_.set();
}

Task<> AutoTrainee::average() {
  TaskGroup steps(loop_);
  while (true) {
    bell_.reset();
    settle_steps();
    if (machine_.is_over(run())) break;
    const Time due = machine_.due_at(run()).value_or(loop_.now() + std::chrono::hours(1));
    if (due <= loop_.now()) {
      steps.spawn(make_step(machine_.begin(run()), steps_.emplace_back()));
    } else {
      co_await bell_.wait_until(due);
    }
  }
  participant_.averager().works_for(machine_.wait_before_closing());
  co_await loop_.sleep_for(machine_.wait_before_closing());
  over_.set();
}

Task<> AutoTrainee::make_step(StepRequest request, std::optional<StepOutcome>& outcome) {
  study_.handed_over(request);
  const Duration delay = study_.delay();
  // Steps reach the loop in their order, as they do from a thread.
  arrives_ = std::max(arrives_ + Duration{1}, loop_.now() + delay);
  if (delay > Duration{0}) co_await loop_.sleep_until(arrives_);
  auto ended = co_await participant_.average(std::move(request));
  outcome = std::move(ended);
  bell_.set();
}

void AutoTrainee::settle_steps() {
  for (; !steps_.empty() && steps_.front(); steps_.pop_front()) {
    StepOutcome outcome = std::move(steps_.front()).value_or(StepOutcome());
    const StepReport report = outcome.report;
    if (report.rounds.empty()) run_is_at_ = std::max(run_is_at_, report.step);
    machine_.settle(std::move(outcome), Duration{0});
    const bool has_arrived = machine_.take_up_arrival(loop_.now());
    if (report.step > 0 || has_arrived) on_settled_(report);
  }
  if (!machine_.must_wait(run())) settled_.set();
}

Task<> AutoTrainee::ring_for_new_steps() {
  while (true) {
    const std::uint64_t newest = participant_.averager().newest_step();
    const Time later = loop_.now() + std::chrono::hours(1);
    co_await participant_.averager().await_newer_step(newest, later);
    bell_.set();
  }
}

}  // namespace moshpit::sim
