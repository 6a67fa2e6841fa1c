// Trainer: trains a model together with the other peers of a run, in whichever way the run's plan
// says. The caller's loop is the same in all modes: a batch, its gradients, after_batch().
//
//   Auto (automatic): Moshpit SGD, streamed. A thread of the trainer averages a copy of the model,
//   fragment by fragment, as often as links and CPUs allow. after_batch() hands it the local work
//   and takes its results. Destroying the trainer waits for the averaging step in progress.
//   Moshpit SGD (moshpit_sgd): the optimizer makes a local step after each batch; every `period` of
//   them the parameters, statistics and optimizer states of all peers are averaged, weighted by the
//   samples behind them ("Moshpit SGD", arXiv 2103.03239, section 3.2).
//   Collective batch (collective): gradients add up until the batches of all peers together hold
//   `target_batch` samples; then the optimizer of everybody makes one step with their mean,
//   weighted by samples, as one machine would with that large batch.
//   Outer optimizer (outer): local steps; every `period` of them what they changed is averaged, and
//   Nesterov's method makes an outer step with it (DiLoCo, arXiv 2311.08105).
//
// In a collective run the gradients of batches beside a step count in the next one, so they are
// taken where the parameters are likely to be then: meanwhile those are ahead by as much as the
// latest step moved them ("weight prediction", Chen et al. 2018, arXiv 1809.02839).
//
// Averaging goes on beside up to `overlap` further batches, and no work is lost: what a failed step
// did not take in is handed over again. The latter two send the state itself only where replicas
// differ. Where states differ, the one with more work behind it wins. An update with a huge norm is
// left out (RunPlan::outlier_factor). With RunPlan::fragments, each averaging step takes one
// fragment of the model, and by default its result replaces that fragment (RunPlan::merge).
//
// Differences from the paper: an averaging step runs beside local steps, and its change is added to
// whatever they made of the parameters meanwhile; a peer that hears that others have begun a step
// joins it at once with the work it has done, so that a slow device makes fewer steps instead of
// holding up its group.
// Call it from one thread: the training thread, on which all callbacks of the model run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moshpit/checkpoint.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/report.hpp"
#include "moshpit/result.hpp"
#include "moshpit/throughput.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

class TrainerWork;

class Trainer {
 public:
  // Takes up the training of the run: the peer that started it with the model as it is, all others
  // with the state of the run, downloaded from those who have it, which is given up when it comes
  // no further for `patience`, or for up to four times as long once it has begun to come. If nobody
  // offers any, this peer begins with its own if no averaging step has begun, and otherwise follows
  // without weight until it has averaged: so let the trainer of a run's first peer begin before the
  // others' patience ends. The peer must outlive the trainer and stay where it is, not be moved;
  // the model's memory too, which is touched only inside the functions of this class. One trainer a
  // model at a time: destroy it before the next one begins. ErrorCode::incompatible if the lengths
  // of the model are not those of the plan (plan_for), if what is frozen is not that of the run, if
  // the plan's codec would spoil the optimizer's state, or if a collective run gets own_memory.
  static Result<Trainer> begin(Peer& peer, TrainedModel model,
                               Duration patience = std::chrono::seconds(30));

  // Goes on from a checkpoint() of this run or of the one that it continues; if others have gone on
  // from there, with what they have. Otherwise as begin(). ErrorCode::incompatible also if the
  // checkpoint is of another model or way to train; bad_data if some of its values are not finite.
  static Result<Trainer> resume(Peer& peer, TrainedModel model, const Checkpoint& checkpoint,
                                Duration patience = std::chrono::seconds(30));

  // Whether what this peer has is a state of the run. Not if nobody gave it one, until it has
  // averaged with somebody who has it: where all those are gone, the run goes on from a checkpoint.
  bool has_state() const;

  // The state of the run as this peer has it, for save_checkpoint(): a run goes on from there. Its
  // section "state" begins with the parameters and the statistics. Not in it: own_memory, and
  // what the last steps of a slow momentum moved by. Steps in which the peers of a run
  // that is over came to agree are not counted. It keeps the local steps since the last averaging
  // step, so a resumed run continues within the period; wait_for_step() first makes that exact.
  Checkpoint checkpoint() const;

  // As moshpit::save_checkpoint(folder, checkpoint(), keep), but streams the state into the file
  // instead of copying it. `notes` are added, unless the checkpoint has notes of those names.
  Result<std::string> save_checkpoint(
      const std::string& folder, std::size_t keep,
      const std::vector<std::pair<std::string, std::string>>& notes = {}) const;
  // With `copies`, any thread may save the result while training goes on. The copy of a large state
  // lies in a temporary file. Otherwise save it on this thread, before the next batch.
  TakenCheckpoint take_checkpoint(bool copies, const CheckpointExtras& extras = {}) const;
  // Checkpoint::step of a checkpoint that is taken now.
  std::uint64_t checkpoint_step() const;

  // The run's model, to validate or save: the parameters that all peers share, in consecutive
  // parts. They are immutable, and no copy is made. Empty if this peer has only the model's own
  // weights: while it is alone, and outside auto mode. A forked child must not read them.
  std::vector<Values> shared_weights() const;

  Trainer(Trainer&&) noexcept;
  Trainer& operator=(Trainer&&) noexcept;
  ~Trainer();

  // The gradients of a batch of so many samples lie in the model; 0, as of a peer without data: it
  // only takes part in the averaging steps that others begin. Begins or applies an averaging step
  // when one is due, and makes the optimizer's step when that is. Blocks only for a step that is
  // not settled `overlap` batches after it began: as long as StepHandle::wait().
  // Returns the reports of the steps that were applied just now: mostly none or one, and two where
  // a step of the state follows at once. With `loss`, that of the batch, others see how this peer
  // does (moshpit status, moshpit watch); without it, only if you call Peer::publish_progress().
  // In a run that has an owner, it also blocks during a pause, and ends the run on a stop. After a
  // removal or a rollback the Trainer is finished(), and finish() says so.
  std::vector<StepReport> after_batch(double samples, std::optional<double> loss = {});

  // For a caller that cannot block for a whole pause. True if the run is still paused.
  bool wait_while_paused(Duration timeout);

  // Between two parts of a batch whose gradients the caller adds up, because the whole does not fit
  // into memory or takes long: applies a step that is settled and begins one that is due, so that
  // nobody waits for the end of the batch. Parameters may change, and gradients do not. Waits for
  // nobody. Does nothing without `overlap`, nor in collective runs: those add up gradients
  // themselves, so that each part can be a batch of its own.
  std::optional<StepReport> within_batch();

  // Blocks until the averaging step in progress has ended, if there is one, and applies it.
  std::optional<StepReport> wait_for_step();

  // Makes the next averaging step now, unless finished(), and waits for its result.
  // With this a run can end after a number of local steps that is no multiple of the period.
  std::vector<StepReport> end_period();

  // Ends the run for all peers where it is, as for early stopping. Blocks until finished(), so that
  // finish() follows. Error: invalid_argument in an endless run, which has no closing steps.
  // A guest of a run that has an owner only leaves it.
  Result<void> end_run();
  // The same for a caller that has done all the work of the plan by its own count, even a guest.
  Result<void> complete_run();

  // The caller has changed the weights far more than optimizer steps do, as by initializing a layer
  // anew. Call it before the next after_batch(), or the change may be dropped as an outlier. In
  // auto mode it holds if most peers make one within `overlap` local steps of each other.
  void weights_edited();

  // Whether the run is over but for its last averaging step, which is finish(), or somebody has
  // begun that one; or this peer has left it. In a run without end only the latter.
  bool finished() const;

  // The run's last steps, without work beside them, until the peers agree; answers with the last
  // one's report. Blocks until it is settled: at most 60 s for those who are not there yet, and the
  // rounds. Whoever comes when the others are through downloads what they ended with, and has a
  // report without rounds; ErrorCode::unreachable if nobody can give it. Before finished():
  // invalid_argument, and nothing is done; cancelled if the peer has left. To leave a run that goes
  // on, destroy the trainer and then the peer.
  Result<StepReport> finish();

  // How much of the run is over, for learning-rate schedules. It rises from 0 to 1 with each local
  // step and never falls; in a collective run it rises with each common step, alike at all peers.
  // It follows the global step, so a late peer begins where the run is. 0 for a run without end.
  double passed() const;

  // The same clock as a number: averaging steps that this peer has begun or been told of on coming.
  std::uint64_t steps_begun() const;

  // In auto mode: the run's optimizer steps so far (auto/position.hpp). Otherwise 0.
  std::uint64_t position() const;
  // The samples that all peers together have trained on; an estimate since the latest average.
  double samples() const;
  Throughput throughput() const;
  // In auto mode: what the peers have chosen, once they have made an averaging step.
  std::optional<Cadence> cadence() const;
  // Lines for the log: the first cadence with its traffic, and large changes of it.
  std::vector<std::string> take_news();

  std::uint64_t local_steps() const;        // batches of this peer
  std::uint64_t local_steps_given() const;  // of them in what the latest averaging step was given
  // Batches that were skipped because their gradients were not finite, which costs nothing else,
  // and periods of local work that were dropped because their update was huge or not finite.
  std::uint64_t dropped() const;
  // This machine's goodput, and where the rest of its time went, until finish().
  TimeUse time_use() const;

  // What the user should know and has not been told yet: a peer whose updates are left out, dropped
  // work, optimizer settings that differ, much waiting. Show them, for example after each batch. A
  // lasting cause is reported ever less often.
  std::vector<std::string> take_warnings();

 private:
  explicit Trainer(std::unique_ptr<TrainerWork> work);
  bool obey_owner();
  std::unique_ptr<TrainerWork> work_;
};

}  // namespace moshpit
