// TrainedState: a peer's model in fragments, with the local work that is in no average yet. It is
// read for late peers and checkpoints, and loaded from them. Pure. training.hpp documents the
// functions that Training passes on.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/value_stream.hpp"
#include "train/buffers.hpp"
#include "train/deferred_batches.hpp"
#include "train/fragment.hpp"
#include "train/partial_period.hpp"
#include "train/warnings.hpp"

namespace moshpit {

class TrainedState {
 public:
  using Standing = Lineage::Standing;

  TrainedState(RunPlan plan, TrainedModel model, std::uint64_t step, Standing standing);

  const RunPlan& plan() const { return plan_; }
  const TrainedModel& model() const { return model_; }
  std::span<Fragment> fragments() { return fragments_; }
  std::span<const Fragment> fragments() const { return fragments_; }
  Fragment& fragment_of(const StepUnderWay& step);
  // The oldest first. Each holds the work that it was given.
  std::deque<StepUnderWay>& under_way() { return under_way_; }
  bool is_under_way() const { return !under_way_.empty(); }
  std::uint64_t steps_begun() const { return steps_begun_; }
  void set_steps_begun(std::uint64_t step) { steps_begun_ = step; }
  std::uint64_t latest_step() const {
    return is_under_way() ? std::max(steps_begun_, under_way_.back().number) : steps_begun_;
  }

  // --- local work ---

  void add_batch(double samples);
  void skip_batches(std::uint64_t count);
  // Call it before a fragment's waiting work is used.
  void settle_batches();
  LocalWork take_work(Fragment& fragment);
  // `is_broken`: the work itself is at fault. `ended`: that of a step that is under way no more.
  void discard_work(bool is_broken, LocalWork ended = {});
  bool has_sound_work();
  double fresh_samples() const { return fresh_samples_; }
  std::uint64_t dropped() const { return dropped_; }
  double batches_lost() const { return batches_lost_; }
  // These two require that the buffers are fetched.
  void repair_buffers();
  void note_buffers() { buffers_.note(); }
  void warn(TrainingWarning warning) { warnings_.add(std::move(warning)); }
  std::vector<std::string> take_warnings() { return warnings_.take(); }

  // --- the shared state ---

  Standing standing() const;
  double work() const;
  std::uint64_t step_of_state() const;
  bool has_final_state() const;
  void read_state(const ValueSink& sink);
  std::vector<Values> state_to_offer();
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing, double work);
  // `steps`: the local ones since the latest averaging step began.
  PartialPeriod partial_period(std::uint64_t steps);
  void read_local_work(const ValueSink& sink);
  void continue_period(const PartialPeriod& period, std::span<const float> parameters);

 private:
  LocalWork work_in_no_average(const Fragment& fragment) const;
  bool take_batch(double samples);
  void lose(const LocalWork& of_fragment);
  StateParts<std::span<const float>> sound_state_of(Fragment& fragment);
  void fill_offer(Fragment& fragment);

  RunPlan plan_;
  TrainedModel model_;
  std::vector<Fragment> fragments_;
  Buffers buffers_;
  DeferredBatches deferred_;
  Warnings warnings_;
  std::deque<StepUnderWay> under_way_;
  std::uint64_t steps_begun_;
  double fresh_samples_ = 0;  // since a step was last given any
  std::uint64_t dropped_ = 0;
  double batches_lost_ = 0;
};

}  // namespace moshpit
