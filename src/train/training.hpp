// Training: decides when a peer averages, what it hands over and what it makes of the outcome. What
// differs between the three modes is in their own types (mode.hpp). Its driver does the local work
// and runs the steps: Trainer in the real world, a coroutine in the simulated one. Pure; the
// model's memory is read and changed only inside these functions.
//
// It puts four parts together: TrainedState, StepSchedule, StepBuilder and StepSettler.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/value_stream.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/trained_model.hpp"
#include "train/step_schedule.hpp"
#include "train/step_settler.hpp"
#include "train/trained_state.hpp"

namespace moshpit {

class Training {
 public:
  using Standing = Lineage::Standing;
  using Run = StepSchedule::Run;

  // Requires: the lengths are those of the plan.
  Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
           Time now);

  // The gradients of a batch lie in the model. With a local way to train, its optimizer makes a
  // step. Requires: samples >= 0.
  void add_batch(double samples);
  // Batches had gradients that are not finite.
  void skip_batches(std::uint64_t count) { state_.skip_batches(count); }
  // Waits to hear which batches a device has found bad. begin() does so too.
  void settle_batches();
  // Local steps that were made elsewhere have changed the fragment's parameters.
  void add_work(std::uint32_t fragment, LocalWork work) {
    state_.fragments()[fragment].waiting += work;
  }

  // Only in auto mode: the run's optimizer steps, which never fall.
  std::uint64_t position() const { return position_; }
  void reach(std::uint64_t position) { position_ = std::max(position_, position); }
  // Nobody makes the steps that are left before the last one, so this peer does not lack them.
  void skip_to_last_step() { state_.set_steps_begun(std::max(steps_begun(), plan().steps - 1)); }
  // As Review::is_outside. Such a peer offers no state, and downloads the final one.
  bool is_outside() const { return is_outside_; }
  void set_outside(bool is_outside) { is_outside_ = is_outside; }

  // Whether an averaging step is to begin. Never while one is under way.
  bool is_due(const Run& run) const { return schedule_.is_due(state_, run); }
  // Requires: no step of the same fragment is under way. Steps are settled in their order.
  StepRequest begin(const Run& run);
  bool is_under_way() const { return state_.is_under_way(); }
  // The latest step that this peer has begun. steps_begun() counts only the settled ones.
  std::uint64_t latest_step() const { return state_.latest_step(); }
  // Whether no batch may be added before the step under way is settled.
  bool must_wait() const { return is_under_way() && schedule_.batches_since() >= plan().overlap; }
  // Whether steps may begin and be settled between two parts of a batch, whose gradients are being
  // added up. Not where the gradients themselves are averaged, nor where nobody works beside a
  // step.
  bool goes_on_within_batch() const { return makes_local_steps(plan()) && plan().overlap > 0; }
  // Requires: an outcome with rounds has a review. `lead`: as in EndedStep.
  void settle(StepOutcome outcome, double lead = 0) {
    StepSettler(state_, schedule_, remains_).settle(std::move(outcome), lead);
  }
  // The step will have no outcome: its work counts again.
  void abandon() { StepSettler(state_, schedule_, remains_).abandon(); }

  // The part of the run's work that is done, from 0 to 1.
  double progress(const Run& run) const { return schedule_.progress(state_, run); }
  // The run's last averaging step has begun, somewhere.
  bool is_over(const Run& run) const { return StepSchedule::is_over(state_, run); }

  // What ends a run: steps without local work between them, in which the peers come to agree. The
  // next one; nothing if all are made. Requires: is_over().
  std::optional<StepRequest> begin_closing(Run run);
  // Whether any of them is left that others have not begun.
  bool can_join_the_closing(const Run& run) const;
  bool is_final_state_offered(const Run& run) const {
    return run.newest_step >= last_closing_step();
  }
  // Whether this peer has the model that the run ended with. If it has not after the closing steps,
  // it is to take_up() that model from the others.
  bool has_final_state() const { return state_.has_final_state(); }
  // Whether every fragment of the state has been through one of those steps.
  bool is_final(const RunState& state) const { return is_final_step(plan(), state.step); }

  // The state as a newcomer needs it: what the last settled step of the state gave to all of a
  // group, byte for byte; taken out once. Nothing if there is none that is new, and with
  // several fragments.
  std::optional<Values> take_settled() { return std::exchange(remains_.settled, std::nullopt); }
  // As take_settled(), but as it is now, and without local work that is plainly broken.
  std::vector<float> state(std::span<const float> followed_by = {}) {
    return state_.state(followed_by);
  }
  // The same in pieces. It fetches one fragment at a time, and copies nothing.
  void read_state(const ValueSink& sink) { state_.read_state(sink); }
  // The state for late peers, in parts that follow each other. With several fragments it is what
  // their latest steps settled, and no copy.
  std::vector<Values> state_to_offer() { return state_.state_to_offer(); }
  // Such parts, with the work and the position.
  RunState run_state(std::uint64_t step, std::vector<Values> parts) const;
  // A state, as it was at this step of the run, after so many samples. Requires: no step is under
  // way, plan.elements values.
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                  double work = 0) {
    state_.load_state(state, step, standing, work);
  }
  // False if the local work that no group has judged yet is plainly broken.
  bool has_sound_work() { return state_.has_sound_work(); }
  // What state() lacks of the current period, and the reverse, for right after load_state().
  PartialPeriod partial_period() { return state_.partial_period(schedule_.steps_since()); }
  void read_local_work(const ValueSink& sink) { state_.read_local_work(sink); }
  void continue_period(const PartialPeriod& period, std::span<const float> parameters);
  // As load_state(), for one that others gave.
  void take_up(const RunState& downloaded);
  // The same, but the local work stays on top of it. Requires: auto mode.
  void rebase(const RunState& downloaded);

  bool has_failed() const { return state_.model().has_failed(); }
  std::size_t parameters() const { return state_.model().parameters.size(); }
  Range parameters_in(std::uint32_t fragment) const {
    return state_.fragments()[fragment].ranges[0];
  }
  Standing standing() const { return state_.standing(); }  // the worst of any fragment
  // The step that the whole state has reached: less than steps_begun() while a fragment lacks
  // averages that the others made without this peer.
  std::uint64_t step_of_state() const { return state_.step_of_state(); }
  double work() const {
    return state_.work();
  }  // the samples that are behind every fragment of the state
  std::uint64_t steps_begun() const { return state_.steps_begun(); }
  std::uint64_t local_steps() const { return schedule_.local_steps(); }  // batches
  // How many of them were in what the latest averaging step was given.
  std::uint64_t local_steps_given() const { return schedule_.local_steps_given(); }
  // Work that is in no average yet, in samples.
  double samples_since_step() const {
    return state_.fragments()[fragment_at(plan(), steps_begun() + 1)].waiting.samples;
  }
  // Without the work of earlier steps that came to nothing.
  double fresh_samples() const { return state_.fresh_samples(); }
  // Batches that were not finite, and periods of local work that were broken.
  std::uint64_t dropped() const { return state_.dropped(); }
  // The batches whose work was thrown away, for whatever reason.
  double batches_lost() const { return state_.batches_lost(); }
  void warn(TrainingWarning warning) { state_.warn(std::move(warning)); }
  std::vector<std::string> take_warnings() { return state_.take_warnings(); }

 private:
  const RunPlan& plan() const { return state_.plan(); }
  std::uint64_t last_closing_step() const;

  TrainedState state_;
  StepSchedule schedule_;
  StepRemains remains_;
  std::uint64_t position_ = 0;
  bool is_outside_ = false;
};

}  // namespace moshpit
