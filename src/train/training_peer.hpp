// TrainingPeer: connects a training of any mode to its Peer. It gets the run's state, offers it to
// late peers, runs single averaging steps and ends the run. One thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "moshpit/checkpoint.hpp"
#include "moshpit/peer.hpp"
#include "train/attachments.hpp"
#include "train/shared_state.hpp"

namespace moshpit {

class TrainingPeer {
 public:
  TrainingPeer(Peer& peer, std::unique_ptr<SharedState> training, Attachments attachments)
      : peer_(peer),
        owned_(std::move(training)),
        training_(*owned_),
        attachments_(std::move(attachments)) {}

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

  RunSeen run() const;
  std::uint64_t checkpoint_step() const;

 private:
  void take_up(Duration timeout, std::optional<std::uint64_t> own_step);
  void resume(const Checkpoint& checkpoint, Duration timeout);
  Result<RunState> download(Duration timeout);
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
  std::unique_ptr<SharedState> owned_;
  SharedState& training_;
  Attachments attachments_;
  Time offer_again_{};
  std::uint64_t run_is_at_ = 0;  // the step that came instead of one that was asked for
  bool is_behind_ = false;       // the offered state is older than this peer's
};

}  // namespace moshpit
