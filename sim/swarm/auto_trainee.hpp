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
  // For averages, instead of training.
  Duration waited() const { return waited_; }

 private:
  Training::Run run();
  void exchange();
  Task<> make_batches();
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
  std::uint64_t run_is_at_ = 0;                   // as in TrainingPeer
  Event bell_;
  Event settled_;
  Event over_;
  Duration waited_{0};
};

}  // namespace moshpit::sim
