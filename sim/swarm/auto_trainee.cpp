#include "sim/swarm/auto_trainee.hpp"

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
      settled_(loop_) {}

Training::Run AutoTrainee::run() {
  return {participant_.averager().newest_step(), false, loop_.now()};
}

Task<> AutoTrainee::train() {
  machine_.replace_model();
  TaskGroup background(loop_);
  background.spawn(average());
  background.spawn(ring_for_new_steps());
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
      co_await settled_.wait();  // ends with the step's rounds
      exchange();
    }
  }
}

void AutoTrainee::exchange() {
  machine_.exchange(loop_.now());
  study_.exchanged();
  bell_.set();
}

Task<> AutoTrainee::average() {
  while (true) {
    bell_.reset();
    const Time due = machine_.due_at(run()).value_or(loop_.now() + std::chrono::hours(1));
    if (due <= loop_.now()) {
      co_await average_once();
    } else {
      co_await bell_.wait_until(due);
    }
    settled_.set();
  }
}

Task<> AutoTrainee::average_once() {
  StepRequest request = machine_.begin(run());
  study_.handed_over(request);
  const Duration delay = study_.delay();
  if (delay > Duration{0}) co_await loop_.sleep_for(delay);
  auto outcome = co_await participant_.average(std::move(request));
  const StepReport report = outcome.report;
  machine_.settle(std::move(outcome), Duration{0});
  on_settled_(report);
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
