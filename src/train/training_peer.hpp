// TrainingPeer: connects a Training to its Peer. It gets the run's state, offers it to late peers,
// runs single averaging steps and ends the run. One thread at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "moshpit/checkpoint.hpp"
#include "moshpit/peer.hpp"
#include "train/attachments.hpp"
#include "train/training.hpp"

namespace moshpit {

class TrainingPeer {
 public:
  // `model` is that of the training.
  TrainingPeer(Peer& peer, Training& training, const TrainedModel& model)
      : peer_(peer), training_(training), attachments_(model) {}

  // As Trainer::begin(), or with a checkpoint that fits the plan as Trainer::resume().
  void start(const Checkpoint* checkpoint, Duration timeout);
  Result<StepReport> finish();

  // Nothing if the model could not be read.
  std::optional<StepHandle> begin_step(StepRequest request);
  // The report has no rounds if the run had come to a step that averages something else. An error
  // means that the peer has left.
  Result<StepReport> settle(Result<StepOutcome> outcome);
  // For a caller that has settled the training itself.
  void step_settled(const StepReport& report);

  void offer_loaded() { offer_own(training_.steps_begun()); }

  Training::Run run() const;
  std::uint64_t checkpoint_step() const;

 private:
  void take_up(Duration timeout, std::optional<std::uint64_t> own_step);
  void resume(const Checkpoint& checkpoint, const std::vector<float>& state, Duration timeout);
  Result<RunState> download(Duration timeout);
  Result<RunState> download_once(Duration timeout, Values own);
  void adopt(RunState downloaded);
  bool catch_up(std::uint64_t own_step);
  void await_the_end();
  void take_up_the_end();
  Result<StepReport> close();
  void offer_settled(const StepReport& report);
  void offer_own(std::uint64_t step);
  void offer_own(std::uint64_t step, std::vector<Values> parts);
  void offer(RunState state);

  Peer& peer_;
  Training& training_;
  Attachments attachments_;
  Time offer_again_{};
  std::uint64_t run_is_at_ = 0;  // the step that came instead of one that was asked for
  bool is_behind_ = false;       // the offered state is older than this peer's
};

}  // namespace moshpit
