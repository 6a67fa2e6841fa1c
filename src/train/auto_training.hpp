// AutoTraining: the mode auto. Training averages a ShadowModel as it would any model in outer mode,
// and this class decides when. Pure.
//
// It has two sides, which take turns. The training side makes local steps and exchanges. The
// averaging side begins and settles steps, and never waits for the other: a peer that has handed
// over nothing new contributes a change of zero. That side may also run during a model's callback.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "train/cost_meter.hpp"
#include "train/follower_share.hpp"
#include "train/shadow_model.hpp"
#include "train/training.hpp"

namespace moshpit {

class AutoTraining {
 public:
  using Run = Training::Run;

  AutoTraining(const RunPlan& plan, TrainedModel model, std::uint64_t steps_begun, Time now);
  AutoTraining(const AutoTraining&) = delete;
  AutoTraining& operator=(const AutoTraining&) = delete;

  // Of the shadow. Use it to load or offer the state, and for the closing steps.
  Training& training() { return training_; }
  TrainedModel shadow() { return shadow_.trained(); }
  const TrainedModel& model() const { return shadow_.model(); }
  CostMeter& meter() { return meter_; }

  // --- the training side ---

  // As Training::add_batch().
  void add_batch(double samples, Time now);
  // Takes the new averages, and hands over the fragments that are due before the next call.
  // Returns how many those were; nothing if there was nothing to do.
  std::optional<std::size_t> exchange(Time now);
  void exchange_all();
  // After exchange_all(): false if the latest local work is plainly broken.
  bool has_sound_model() { return !shadow_.replaces_model() && training_.has_sound_work(); }
  // Overwrites the model after training() has loaded a state or made the closing steps.
  void replace_model();
  // Whether no batch may be added before another step is settled.
  bool must_wait(const Run& run) const;
  // Makes the next step due at once.
  void hurry() { is_hurried_ = true; }

  // --- the averaging side ---

  // When the next step is to begin. Nothing if only a batch or another peer can make it due.
  std::optional<Time> due_at(const Run& run) const;
  StepRequest begin(const Run& run);
  // Of the oldest step under way. `computing`: as for CostMeter::step_ended().
  void settle(StepOutcome outcome, Duration computing);
  // Loads the state that a step has brought instead of rounds, once no other one is under way.
  // False if there is none to load.
  bool take_up_arrival(Time now);
  // How long this side lets the training side come to the closing steps, before it makes them.
  Duration wait_before_closing() const;

  // --- either side ---

  // Call it before the closing steps, if possible after exchange_all(). Requires: is_over().
  void prepare_closing();
  // After them, until replace_model(): every exchange gives the model the shadow's values.
  void freeze_shadow() { shadow_.freeze(); }
  bool is_over(const Run& run) const;
  double batches_lost() const {
    return training_.batches_lost() + shadow_.steps_lost() + unused_steps_;
  }
  // Whether other peers have the same anchors, and go on from them.
  bool shares_its_state() const;
  double progress(const Run& run) const;
  std::optional<Cadence> cadence() const;
  double latest_batch() const { return latest_batch_; }  // samples
  std::uint64_t local_steps() const { return local_steps_; }
  std::uint64_t local_steps_given() const { return local_steps_given_; }

 private:
  // A fragment's latest averaging step.
  struct Turn {
    Time began{};
    std::uint64_t local_steps = 0;  // of this peer until then
    double samples = 0;             // likewise: samples_until()
    std::uint64_t steps = 0;        // in its contribution
    double weight = 0;
    bool was_missed = false;
  };

  void settle_batches();
  bool is_last(std::uint64_t position) const;
  Duration period() const;
  bool has_agreed_on_end() const;
  std::uint64_t next_step(const Run& run) const;
  void note_attendance(const Review& review, std::uint32_t fragment);
  Codec codec_for(std::uint32_t fragment, Time now) const;
  Duration between_steps() const;
  bool may_begin(const Run& run) const;
  Time earliest_turn(std::uint32_t fragment) const;
  FragmentSet fragments_due(Time now) const;
  double samples_until(Time now) const;
  double expect_average(std::uint32_t fragment, const StepOutcome& outcome);
  LocalWork take_work(std::uint32_t fragment, Time now);

  RunPlan plan_;
  ShadowModel shadow_;
  Training training_;
  DeferredBatches deferred_;
  CostMeter meter_;
  FollowerShare follower_;
  std::optional<RunState> arrival_;
  double unused_steps_ = 0;  // that were too old for this peer's sponsor
  std::vector<Turn> turns_;
  std::optional<Tempo> agreed_;               // in the latest step
  std::optional<std::uint64_t> shared_step_;  // the latest one in a group
  std::uint32_t latest_fragment_;
  std::deque<std::uint32_t> under_way_;  // the fragments, oldest first
  bool can_overlap_ = false;
  std::uint64_t position_before_batch_ = 0;
  std::uint64_t local_steps_ = 0;
  std::uint64_t local_steps_given_ = 0;
  std::uint64_t steps_since_average_ = 0;
  double samples_ = 0;       // of all batches
  double latest_batch_ = 0;  // samples
  Time latest_batch_ended_{};
  bool is_hurried_ = false;
};

}  // namespace moshpit
