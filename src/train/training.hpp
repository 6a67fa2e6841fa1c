// Training: decides when a peer averages, what it hands over and what it makes of the outcome. What
// differs between the three modes is in their own types (mode.hpp). Its driver does the local work
// and runs the steps: Trainer in the real world, a coroutine in the simulated one. Pure; the
// model's memory is read and changed only inside these functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/value_stream.hpp"
#include "moshpit/peer.hpp"
#include "moshpit/trained_model.hpp"
#include "train/buffers.hpp"
#include "train/fragment.hpp"
#include "train/lineage.hpp"
#include "train/partial_period.hpp"
#include "train/step_under_way.hpp"
#include "train/warnings.hpp"

namespace moshpit {

class Training {
 public:
  using Standing = Lineage::Standing;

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
  // A batch had gradients that are not finite.
  void skip_batch();
  // Local steps that were made elsewhere have changed the fragment's parameters.
  void add_work(std::uint32_t fragment, LocalWork work);

  // Only in auto mode: the run's optimizer steps, which never fall.
  std::uint64_t position() const { return position_; }
  void reach(std::uint64_t position) { position_ = std::max(position_, position); }
  // Nobody makes the steps that are left before the last one, so this peer does not lack them.
  void skip_to_last_step() { steps_begun_ = std::max(steps_begun_, plan_.steps - 1); }

  // Whether an averaging step is to begin. Never while one is under way.
  bool is_due(const Run& run) const;
  // Requires: no step of the same fragment is under way. Steps are settled in their order.
  StepRequest begin(const Run& run);
  bool is_under_way() const { return !under_way_.empty(); }
  // The latest step that this peer has begun. steps_begun() counts only the settled ones.
  std::uint64_t latest_step() const {
    return is_under_way() ? std::max(steps_begun_, under_way_.back().number) : steps_begun_;
  }
  // Whether no batch may be added before the step under way is settled.
  bool must_wait() const { return is_under_way() && batches_since_ >= plan_.overlap; }
  // Whether steps may begin and be settled between two parts of a batch, whose gradients are being
  // added up. Not where the gradients themselves are averaged, nor where nobody works beside a
  // step.
  bool goes_on_within_batch() const { return makes_local_steps() && plan_.overlap > 0; }
  // Requires: an outcome with rounds has a review. `lead`: as in EndedStep.
  void settle(StepOutcome outcome, double lead = 0);
  // The step will have no outcome: its work counts again.
  void abandon();

  // The part of the run's work that is done, from 0 to 1.
  double progress(const Run& run) const;
  // The run's last averaging step has begun, somewhere.
  bool is_over(const Run& run) const;

  // What ends a run: steps without local work between them, in which the peers come to agree. The
  // next one; nothing if all are made. Requires: is_over().
  std::optional<StepRequest> begin_closing(Run run);
  // Whether any of them is left that others have not begun.
  bool can_join_the_closing(const Run& run) const;
  // Whether this peer has the model that the run ended with. If it has not after the closing steps,
  // it is to take_up() that model from the others.
  bool has_final_state() const;
  // Whether every fragment of the state has been through one of those steps.
  bool is_final(const RunState& state) const { return is_final_step(state.step); }

  // The state as a newcomer needs it: what the last settled step of the state gave to all of a
  // group, byte for byte; taken out once. Nothing if there is none that is new, and with
  // several fragments.
  std::optional<Values> take_settled() { return std::exchange(settled_, std::nullopt); }
  // As take_settled(), but as it is now, and without local work that is plainly broken.
  std::vector<float> state(std::span<const float> followed_by = {});
  // The same in pieces. It fetches one fragment at a time, and copies nothing.
  void read_state(const ValueSink& sink);
  // The state for late peers, in parts that follow each other. With several fragments it is what
  // their latest steps settled, and no copy.
  std::vector<Values> state_to_offer();
  // The same, as it was at this step of the run, after so many samples. Requires: no step is under
  // way, plan.elements values.
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                  double work = 0);
  // False if the local work that no group has judged yet is plainly broken.
  bool has_sound_work();
  // What state() lacks of the current period, and the reverse, for right after load_state().
  PartialPeriod partial_period();
  void read_parameters(const ValueSink& sink);
  void continue_period(const PartialPeriod& period, std::span<const float> parameters);
  // As load_state(), for one that others gave.
  void take_up(const RunState& downloaded);

  bool has_failed() const { return model_.has_failed(); }
  std::size_t parameters() const { return model_.parameters.size(); }
  Range parameters_in(std::uint32_t fragment) const { return fragments_[fragment].ranges[0]; }
  Standing standing() const;  // the worst of any fragment
  // The step that the whole state has reached: less than steps_begun() while a fragment lacks
  // averages that the others made without this peer.
  std::uint64_t step_of_state() const;
  double work() const;  // the samples that are behind every fragment of the state
  std::uint64_t steps_begun() const { return steps_begun_; }
  std::uint64_t local_steps() const { return local_steps_; }  // batches
  // How many of them were in what the latest averaging step was given.
  std::uint64_t local_steps_given() const { return local_steps_given_; }
  // Work that is in no average yet, in samples.
  double samples_since_step() const {
    return fragments_[fragment_at(plan_, steps_begun_ + 1)].waiting.samples;
  }
  // Without the work of earlier steps that came to nothing.
  double fresh_samples() const { return fresh_samples_; }
  // Batches that were not finite, and periods of local work that were broken.
  std::uint64_t dropped() const { return dropped_; }
  void warn(TrainingWarning warning) { warnings_.add(std::move(warning)); }
  std::vector<std::string> take_warnings() { return warnings_.take(); }

 private:
  // Whether all peers hold the same parameters between steps, and average changes of them.
  bool has_replicas() const { return plan_.mode != TrainingMode::moshpit_sgd; }
  bool makes_local_steps() const { return plan_.mode != TrainingMode::collective; }
  bool is_final_step(std::uint64_t step) const;
  std::uint64_t last_closing_step() const;
  Fragment& fragment_of(const StepUnderWay& step);
  double work_until(std::uint64_t step) const;
  double part_of_period(const Run& run) const;

  void measure_first_updates();
  Magnitude measure_update(StepUnderWay& step);
  Magnitude update_of_model(StepUnderWay& step);
  std::optional<Provenance> measure(StepUnderWay& step);
  Provenance inspect(StepUnderWay& step);
  Submission submit(StepUnderWay& step);
  double weight_of(const StepUnderWay& step);
  Values contribution(const StepUnderWay& step);

  void repair_buffers();
  LocalWork work_in_no_average(const Fragment& fragment) const;
  StateParts<std::span<const float>> sound_state_of(Fragment& fragment);
  void fill_offer(Fragment& fragment);

  StepUnderWay end_oldest_step();
  void apply(const StepUnderWay& step, StepOutcome& outcome, double lead);
  void count_lacking(const StepUnderWay& step, std::uint64_t before, bool is_common);
  void keep_settled(const StepUnderWay& step, StepOutcome& outcome);
  void warn_if_late(const StepUnderWay& step);
  void take_state(Fragment& fragment, const EndedStep& step);
  void take_group_state(Fragment& fragment, const Values& state, bool keeps_work);
  void take_buffers(const StepUnderWay& step, const Review& review, bool keeps_work);
  void put_back(const StepUnderWay& step);
  void discard_work();

  RunPlan plan_;
  TrainedModel model_;
  std::vector<Fragment> fragments_;
  Buffers buffers_;
  Warnings warnings_;
  std::deque<StepUnderWay> under_way_;
  Values snapshot_;  // what the latest step that has ended was given
  Values spare_anchor_;
  std::optional<Values> settled_;
  std::uint64_t steps_begun_;
  std::uint64_t position_ = 0;
  Time began_;  // the latest step
  std::uint64_t local_steps_ = 0;
  std::uint64_t local_steps_given_ = 0;
  // Since the last averaging step began: batches, and those of them that had samples. The others
  // may take no time at all, and are no reason to begin a step.
  std::uint64_t batches_since_ = 0;
  std::uint64_t steps_since_ = 0;
  double fresh_samples_ = 0;  // since a step was last given any
  std::uint64_t dropped_ = 0;
};

}  // namespace moshpit
