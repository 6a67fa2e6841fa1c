// AutoTrainee: the two loops of a Trainee in auto mode. They stand for the training thread and the
// averaging thread of train/background_work.cpp.
#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "loop/event.hpp"
#include "peer/participant.hpp"
#include "train/auto_training.hpp"

namespace moshpit::sim {

class Study;

class AutoTrainee {
 public:
  using Settled = std::function<void(const StepReport&)>;

  AutoTrainee(Participant& participant, const RunPlan& plan, Study& study, Settled settled);

  AutoTraining& machine() { return machine_; }
  const AutoTraining& machine() const { return machine_; }
  // Until the run or the study is over.
  Task<> train();

 private:
  Training::Run run();
  void exchange();
  Task<> average();
  Task<> make_step(StepRequest request, std::optional<StepOutcome>& outcome);
  void settle_steps();
  Task<> ring_for_new_steps();

  Loop& loop_;
  Participant& participant_;
  Study& study_;
  Settled on_settled_;
  AutoTraining machine_;
  std::deque<std::optional<StepOutcome>> steps_;  // under way, oldest first
  Time arrives_{};                                // the latest of them
  Event bell_;
  Event settled_;
};

}  // namespace moshpit::sim
