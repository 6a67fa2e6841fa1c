// Training: decides when a peer averages, what it hands over and what it makes of the outcome. What
// differs between the three modes is in their own types (mode.hpp). Its driver does the local work
// and runs the steps: Trainer in the real world, a coroutine in the simulated one. Pure; the
// model's memory is read and changed only inside these functions.
//
// It puts four parts together: TrainedState, StepSchedule, StepBuilder and StepSettler.
#pragma once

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
#include "train/run_seen.hpp"
#include "train/sample_count.hpp"
#include "train/step_schedule.hpp"
#include "train/step_settler.hpp"
#include "train/trained_state.hpp"

namespace moshpit {

class Training {
 public:
  using Standing = Lineage::Standing;
  using Run = RunSeen;

  // Requires: the lengths are those of the plan.
  Training(RunPlan plan, TrainedModel model, std::uint64_t steps_begun, Standing standing,
           Time now);

  // The gradients of a batch lie in the model. With a local way to train, its optimizer makes a
  // step. Requires: samples >= 0.
  void add_batch(double samples, Time now = {});
  // These two are as in moshpit/trainer.hpp.
  void end_run() { wants_end_ = true; }
  void weights_edited();
  // Batches had gradients that are not finite.
  void skip_batches(std::uint64_t count) { state_.skip_batches(count); }
  // Waits to hear which batches a device has found bad. begin() does so too.
  void settle_batches();

  // Whether an averaging step is to begin. Never while one is under way.
  bool is_due(const Run& run) const;
  // Requires: no step is under way.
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
  void settle(StepOutcome outcome);
  void abandon() { StepSettler(state_, schedule_, remains_).abandon(); }

  // The part of the run's work that is done, from 0 to 1.
  double progress(const Run& run) const;
  SampleCount& samples() { return samples_; }
  // False if the local work that no group has judged yet is plainly broken.
  bool has_sound_work() { return state_.has_sound_work(); }
  // What state() lacks of the current period.
  PartialPeriod partial_period() { return state_.partial_period(schedule_.steps_since()); }
  void read_local_work(const ValueSink& sink) { state_.read_local_work(sink); }
  std::size_t parameters() const { return state_.model().parameters.size(); }
  Range parameters_in(std::uint32_t fragment) const {
    return state_.fragments()[fragment].ranges[0];
  }

  // shared_state.hpp documents the next ones.
  const RunPlan& plan() const { return state_.plan(); }
  bool has_failed() const { return state_.model().has_failed(); }
  Standing standing() const { return state_.standing(); }
  double work() const { return state_.work(); }
  std::uint64_t steps_begun() const { return state_.steps_begun(); }
  std::uint64_t step_of_state() const { return state_.step_of_state(); }
  std::optional<Values> take_settled() { return std::exchange(remains_.settled, std::nullopt); }
  void read_state(const ValueSink& sink) { state_.read_state(sink); }
  std::vector<float> state() {
    return collected([this](const ValueSink& sink) { read_state(sink); }, plan().elements);
  }
  std::vector<Values> state_to_offer() { return state_.state_to_offer(); }
  RunState run_state(std::uint64_t step, std::vector<Values> parts) const;
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                  double work = 0) {
    state_.load_state(state, step, standing, work);
    samples_.restart(work);
  }
  void take_up(const RunState& downloaded);
  void continue_period(const PartialPeriod& period, std::span<const float> parameters);
  bool is_over(const Run& run) const;
  std::optional<StepRequest> begin_closing(Run run);
  bool has_final_state() const { return state_.has_final_state(); }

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
  TrainedState state_;
  StepSchedule schedule_;
  StepRemains remains_;
  SampleCount samples_;
  bool wants_end_ = false;  // before the plan's last step
  bool is_ended_ = false;   // a group has agreed on that
};

}  // namespace moshpit
