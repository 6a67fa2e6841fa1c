// SimulatedHost: the host of an AutoDriver in the simulated world. Two coroutines stand for the
// threads, and each sleeps for as long as its passes over the model would keep a CPU core busy.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <optional>

#include "auto/auto_driver.hpp"
#include "loop/event.hpp"
#include "loop/task_group.hpp"
#include "peer/participant.hpp"

namespace moshpit::sim {

class Study;

class SimulatedHost final : private AutoHost {
 public:
  using Settled = std::function<void(const StepReport&)>;

  SimulatedHost(Participant& participant, const RunPlan& plan, Study& study, Settled settled);

  AutoTraining& training() { return training_; }
  const AutoTraining& training() const { return training_; }
  // Until the closing steps are due, or the study is over.
  Task<> train();
  // For averages, instead of training.
  Duration waited() const { return waited_; }

 private:
  RunSeen run() override;
  Duration measure(Side side, const std::function<void()>& work) override;
  void wake_averaging_side() override { bell_.set(); }
  void begin_step(StepRequest request) override;
  std::optional<Result<StepOutcome>> take_outcome() override;
  void state_changed(const StepReport& report, bool was_loaded) override;
  void works_for(Duration duration) override { participant_.averager().works_for(duration); }
  bool leave() override { return false; }

  Task<> make_batches();
  Task<> wait_while_needed();
  Task<> average();
  Task<> make_step(StepRequest request, std::optional<StepOutcome>& outcome);
  Task<> ring_for_new_steps();
  Time& busy_until(Side side) { return busy_until_.at(static_cast<std::size_t>(side)); }

  Loop& loop_;
  Participant& participant_;
  Study& study_;
  Settled on_settled_;
  AutoTraining training_;
  AutoDriver driver_;
  std::deque<std::optional<StepOutcome>> steps_;  // under way, oldest first
  Time arrives_{};                                // the latest of them
  std::array<Time, 2> busy_until_{};
  std::uint64_t run_is_at_ = 0;  // as in TrainingPeer
  Event bell_;
  Event settled_;
  Event over_;
  Duration waited_{0};
  TaskGroup steps_made_;
};

}  // namespace moshpit::sim
