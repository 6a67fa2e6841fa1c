// AutoTraining: the mode auto. It joins the training side (LocalModel), the averaging side (Turns)
// and the Timetable that says when each has work. update_rule.hpp has the rule that they carry out,
// and AutoDriver calls them. Pure.
//
// The two sides take turns, and the averaging side may also run during a callback of the model.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "auto/timetable.hpp"
#include "auto/turns.hpp"
#include "base/random.hpp"
#include "base/value_stream.hpp"
#include "train/attachments.hpp"
#include "train/partial_period.hpp"
#include "train/run_seen.hpp"

namespace moshpit {

class AutoTraining {
 public:
  using Standing = Lineage::Standing;
  using Run = RunSeen;

  // It reads the model. `seed` differs between peers, so that their rounding errors do.
  AutoTraining(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, std::uint64_t seed);
  AutoTraining(const AutoTraining&) = delete;
  AutoTraining& operator=(const AutoTraining&) = delete;

  // --- the training side ---

  // Call it once the run's state is loaded, before the first batch.
  void start();
  // The gradients of a batch lie in the model. Requires: samples >= 0.
  void add_batch(double samples, Time now);
  // Takes the new averages, and packs the fragments that are due before the next call. Returns how
  // many those were.
  std::size_t exchange(Time now);
  // The same, and it packs all fragments.
  void hand_over_all(Time now);
  // The same for the closing steps. Requires: is_over().
  void hand_over_last_work(Time now);
  // Takes the new averages. False if the latest local work is plainly broken.
  bool check_model();
  // Overwrites the model after the closing steps.
  void take_final_model();
  // Whether no batch may be added before another step is settled.
  bool must_wait(const Run& run) const;
  // Makes the next step due at once.
  void hurry() { timetable_.hurry(); }
  // These two are as in moshpit/trainer.hpp.
  void end_run();
  void weights_edited();

  // --- the averaging side ---

  // When the next step is to begin. Nothing if only a batch or another peer can make it due.
  std::optional<Time> due_at(const Run& run) const;
  StepRequest begin(const Run& run);
  // The part of end_turn() that passes over a fragment. It is optional, and the only call that may
  // run beside those of the training side.
  void prepare_end_of_turn(const StepOutcome& outcome);
  // Of the oldest step from begin(). `computing`: as for CostMeter::step_ended().
  void end_turn(StepOutcome outcome, Duration computing);
  // Loads the state that a step has brought instead of rounds, once no other one is under way.
  // False if there is none to load.
  bool take_up_arrival(Time now);
  // How long this side lets the training side come to the closing steps, before it makes them.
  // They leave out the work that is not packed yet. So there is no limit if no other peer waits.
  std::optional<Duration> wait_before_closing(const Run& run) const;

  // --- either side ---

  // Before the closing steps, if possible after hand_over_last_work(). Requires: is_over().
  void prepare_closing();
  // Whether other peers have the same anchors, and go on from them.
  bool shares_its_state() const;
  double progress(const Run& run) const;
  const TrainedModel& model() const { return local_.model(); }
  Attachments attachments();
  const Timetable& timetable() const { return timetable_; }
  CostMeter& meter() { return timetable_.meter(); }
  std::optional<Cadence> cadence() const { return timetable_.observed_cadence(); }
  std::uint64_t local_steps() const { return timetable_.local_steps(); }
  std::uint64_t local_steps_given() const { return timetable_.local_steps_given(); }
  double gain(std::uint32_t fragment) const { return turns_.rule(fragment).gain(); }
  Mishaps& mishaps() { return mishaps_; }
  const Mishaps& mishaps() const { return mishaps_; }
  // Over how many values the two sides have passed since the last call.
  std::size_t take_passed() { return std::exchange(passed_, 0) + turns_.take_passed(); }

  // --- train/shared_state.hpp documents these ---

  const RunPlan& plan() const { return plan_; }
  Standing standing() const { return replica_.standing(); }
  double work() const { return std::ranges::min(replica_.work_by_fragment()); }
  std::uint64_t steps_begun() const { return replica_.steps_begun(); }
  std::uint64_t step_of_state() const { return replica_.step_of_state(); }
  std::uint64_t position() const { return timetable_.position().steps(); }
  void reach(std::uint64_t position) { timetable_.position().reach(position); }
  SampleCount& samples() { return timetable_.position().samples(); }
  bool is_outside() const { return is_outside_; }
  void set_outside(bool is_outside) { is_outside_ = is_outside; }
  void read_state(const ValueSink& sink);
  std::vector<Values> state_to_offer();
  RunState run_state(std::uint64_t step, std::vector<Values> parts) const;
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing, double work);
  void take_up(const RunState& downloaded) { load(downloaded, false); }
  void continue_period(const PartialPeriod& period, std::span<const float> parameters);
  bool is_over(const Run& run) const;
  std::optional<StepRequest> begin_closing(Run run);
  void settle(StepOutcome outcome) { turns_.settle(std::move(outcome)); }
  void abandon() { turns_.settle({}); }
  bool has_final_state() const { return replica_.has_final_state(); }

 private:
  void skip_batches(std::uint64_t count);
  void exchange_with(const LocalWeights::Orders& orders);
  PassOrder pack_order(std::uint32_t fragment, Time now, bool is_asked_for);
  void load(const RunState& state, bool keeps_work);
  bool has_agreed_on_end() const;
  EditRole edit_role(std::uint64_t step) const;
  bool has_edit(std::uint64_t step) const;
  Codec codec_for(std::uint32_t fragment, Time now) const;

  RunPlan plan_;
  FragmentShapes shapes_;
  LocalModel local_;
  Replica replica_;
  Mishaps mishaps_;
  Turns turns_;
  Timetable timetable_;
  Random seeds_;
  ScriptEdit edit_{plan_};
  std::optional<RunState> arrival_;
  std::optional<double> forgiven_work_;  // of a state that the local work still fits
  std::size_t passed_ = 0;
  bool is_outside_ = false;
  bool has_unpacked_edit_ = false;
  bool is_closed_ = false;  // the anchors are final, and the model has not taken them
};

}  // namespace moshpit
