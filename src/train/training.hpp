// Training: decides when a peer averages, what it hands over and what it makes of the outcome, in
// each of the three ways to train (trainer.hpp). Who drives it does the local work and runs the
// steps: Trainer in the real world, a coroutine in the simulated one. Pure; the model's memory is
// read and changed inside add_batch(), begin() and settle() only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "moshpit/peer.hpp"
#include "moshpit/trained_model.hpp"
#include "train/outer_optimizer.hpp"
#include "train/slow_momentum.hpp"
#include "train/staleness.hpp"
#include "train/weighted_mean.hpp"

namespace moshpit {

class Training {
 public:
  using Standing = Staleness::Standing;

  // Requires: the lengths are those of the plan.
  Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
           Time now);

  // What the others are known to have done.
  struct Run {
    std::uint64_t newest_step = 0;
    bool batch_reached = false;  // collective: all samples together are as many as the plan asks
    Time now{};                  // of a clock that goes on while the machine sleeps
  };

  // The gradients of a batch lie in the model. With a local way to train, its optimizer makes a
  // step. Requires: samples >= 0.
  void add_batch(double samples);

  // Whether an averaging step is to begin. Never while one is under way.
  bool is_due(const Run& run) const;
  // Requires: no step is under way.
  StepRequest begin(const Run& run);
  bool is_under_way() const { return under_way_.has_value(); }
  // Whether no batch may be added before the step under way is settled.
  bool must_wait() const;
  // Whether steps may begin and be settled between two parts of a batch, whose gradients are being
  // added up. Not where the gradients themselves are averaged, nor where nobody works beside a
  // step.
  bool goes_on_within_batch() const { return !gradients_ && plan_.overlap > 0; }
  void settle(StepOutcome outcome);
  // The step will have no outcome: its work counts again.
  void abandon();

  // The run's last averaging step has begun, somewhere.
  bool is_over(const Run& run) const;

  // What ends a run: steps without local work between them, in which the peers come to agree. The
  // next one; nothing if all are made. Requires: is_over().
  std::optional<StepRequest> begin_closing(Run run);
  bool is_closed() const;
  // The others are through with them, and this peer would make its own alone: it is to take_up()
  // what they ended with, if anybody still gives that.
  bool missed_the_closing(const Run& run) const;
  // Whether this peer has what the run ended with. Requires: is_closed().
  bool has_final_state() const { return standing() != Standing::newcomer; }
  // Whether the state is of one of those steps.
  bool is_final(const RunState& state) const { return state.step > plan_.steps; }

  // The state as a newcomer needs it: what the last settled step of the state gave to all of a
  // group, byte for byte; taken out once. Nothing if there is none that is new.
  std::optional<Values> take_settled() { return std::exchange(settled_, std::nullopt); }
  // As take_settled(), but as it is now; where this peer's training has run away, what it will go
  // back to.
  std::vector<float> state();
  // The same, as it was at this step of the run: it lacks those that have begun since. Requires: no
  // step is under way, plan.elements values.
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing);
  // As load_state(), for one that others gave.
  void take_up(const RunState& downloaded);

  Standing standing() const { return age_.standing(); }
  std::uint64_t steps_begun() const { return steps_begun_; }
  std::uint64_t local_steps() const { return local_steps_; }  // batches
  // How many of them were in what the latest averaging step was given.
  std::uint64_t local_steps_given() const { return local_steps_given_; }
  // Work that is in no average yet, in samples.
  double samples_since_step() const { return samples_since_; }
  // Without the work of earlier steps that came to nothing.
  double fresh_samples() const { return fresh_samples_; }
  // Local steps since the last averaging step began.
  std::uint64_t steps_since() const { return steps_since_; }
  // Batches, and averages of this peer, that were not finite and were dropped.
  std::uint64_t dropped() const { return dropped_; }

 private:
  struct Over;

  void write_state(std::span<float> state);
  void write_change(std::span<float> change);
  bool has_run_away() const;
  void drop_what_is_not_finite();
  void carry_what_was_done_alone();
  std::span<const float> newest_sound_parameters() const;
  void note_statistics();
  void settle_state(const StepOutcome& outcome);
  void settle_parameters(const StepOutcome& outcome);
  void settle_anchor(const StepOutcome& outcome);
  void settle_estimates(const StepOutcome& outcome, std::size_t begin, std::span<float> own);
  void forget_own_work();
  void settle_change(const StepOutcome& outcome);
  void take_gradients(const StepOutcome& outcome);
  void put_back();
  Values contribution(Averaged what);
  Values where_the_parameters_are(const Values& given) const;
  void look_ahead();
  void look_back();
  std::span<float> averaged_parameters();
  std::span<float> averaged_memory();

  RunPlan plan_;
  TrainedModel model_;
  std::optional<WeightedMean> gradients_;      // collective
  std::optional<OuterOptimizer> outer_;        // outer
  std::optional<SlowMomentum> slow_momentum_;  // Moshpit SGD, if the plan has one
  Values snapshot_;                            // what the latest step was given
  // Collective and overlapped: what the latest step did to the parameters, and where they are while
  // the model's are ahead of them.
  std::vector<float> latest_move_;
  std::vector<float> here_;
  std::vector<float> carried_;           // Moshpit SGD: the mean that the work since began from
  std::vector<float> sound_statistics_;  // as the latest step of the state left them
  bool all_agreed_ = false;              // the latest step of the state found nothing to average
  bool own_is_newest_ = false;           // the latest step, alone or in vain, changed nothing
  bool went_back_ = false;               // after it ran away, and has learnt nothing since
  std::optional<StepUnderWay> under_way_;
  std::optional<Values> settled_;
  std::uint64_t steps_begun_;
  Staleness age_;
  std::uint64_t local_steps_ = 0;
  std::uint64_t local_steps_given_ = 0;
  // Since the last averaging step began: batches, and those of them that had samples. The others
  // may take no time at all, and are no reason to begin a step.
  std::uint64_t batches_since_ = 0;
  std::uint64_t steps_since_ = 0;
  double samples_since_ = 0;
  double fresh_samples_ = 0;  // of them since a step was last given any
  std::uint64_t dropped_ = 0;
  // Batches since the last averaging step. One of them may have thrown the parameters so far off
  // that later ones find nothing wrong.
  bool all_were_sound_ = true;
};

}  // namespace moshpit
