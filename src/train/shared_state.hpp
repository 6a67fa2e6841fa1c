// SharedState: a peer's part in the run's state, in any mode. Through it, TrainingPeer starts a
// run, offers the state to late peers and ends the run. One thread at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/fragments.hpp"
#include "base/value_stream.hpp"
#include "moshpit/peer.hpp"
#include "train/lineage.hpp"
#include "train/partial_period.hpp"
#include "train/run_seen.hpp"
#include "train/sample_count.hpp"

namespace moshpit {

class SharedState {
 public:
  using Standing = Lineage::Standing;
  using Run = RunSeen;

  SharedState() = default;
  SharedState(const SharedState&) = delete;
  SharedState& operator=(const SharedState&) = delete;
  virtual ~SharedState() = default;

  virtual const RunPlan& plan() const = 0;
  virtual bool has_failed() const = 0;    // as TrainedModel::has_failed
  virtual Standing standing() const = 0;  // the worst of any fragment
  // The samples that are behind every fragment of the state.
  virtual double work() const = 0;
  // The averaging steps that are settled, or that this peer was told of on coming.
  virtual std::uint64_t steps_begun() const = 0;
  // The step that the whole state has reached: less than steps_begun() while a fragment lacks
  // averages that the others made without this peer.
  virtual std::uint64_t step_of_state() const = 0;

  // Only in auto mode: the run's optimizer steps, which never fall.
  virtual std::uint64_t position() const = 0;
  virtual void reach(std::uint64_t position) = 0;
  virtual SampleCount& samples() = 0;
  // As Review::is_outside. Such a peer offers no state, and downloads the final one.
  virtual bool is_outside() const = 0;
  virtual void set_outside(bool is_outside) = 0;

  // The state as a newcomer needs it: what the last settled step of the state gave to all of a
  // group, byte for byte; taken out once. Nothing if there is none that is new, and with
  // several fragments.
  virtual std::optional<Values> take_settled() = 0;
  // The state as it is now, without local work that is plainly broken. It fetches one fragment at a
  // time, and copies nothing.
  virtual void read_state(const ValueSink& sink) = 0;
  std::vector<float> state(std::span<const float> followed_by = {}) {
    const auto stream = [&](const ValueSink& sink) {
      read_state(sink);
      sink(followed_by);
    };
    return collected(stream, plan().elements + followed_by.size());
  }
  // The state for late peers, in parts that follow each other. With several fragments it is what
  // their latest steps settled, and no copy.
  virtual std::vector<Values> state_to_offer() = 0;
  // Such parts, with the work and the position.
  virtual RunState run_state(std::uint64_t step, std::vector<Values> parts) const = 0;
  // A state, as it was at this step of the run, after so many samples. Requires: no step is under
  // way, plan.elements values.
  virtual void load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                          double work) = 0;
  // As load_state(), for one that others gave.
  virtual void take_up(const RunState& downloaded) = 0;
  // Right after load_state(): the local work that a checkpoint has beside its state.
  virtual void continue_period(const PartialPeriod& period, std::span<const float> parameters) = 0;

  // The run's last averaging step has begun, somewhere.
  virtual bool is_over(const Run& run) const = 0;
  // What ends a run: steps without local work between them, in which the peers come to agree. The
  // next one; nothing if all are made. Requires: is_over().
  virtual std::optional<StepRequest> begin_closing(Run run) = 0;
  // Of the oldest step under way. Requires: an outcome with rounds has a review.
  virtual void settle(StepOutcome outcome) = 0;
  // The step will have no outcome: its work counts again.
  virtual void abandon() = 0;
  // Whether this peer has the model that the run ended with. If it has not after the closing steps,
  // it is to take_up() that model from the others.
  virtual bool has_final_state() const = 0;

  // Whether any closing step is left that others have not begun.
  bool can_join_the_closing(const Run& run) const {
    return !is_outside() && std::max(steps_begun(), run.newest_step) < last_closing_step(plan());
  }
  bool is_final_state_offered(const Run& run) const {
    return run.newest_step >= last_closing_step(plan());
  }
  // Whether every fragment of the state has been through one of those steps.
  bool is_final(const RunState& state) const { return is_final_step(plan(), state.step); }
};

// Of a Training or an AutoTraining, which outlives it. Those are state machines without virtual
// functions.
template <class Machine>
class SharedStateOf final : public SharedState {
 public:
  explicit SharedStateOf(Machine& machine) : machine_(machine) {}

  const RunPlan& plan() const override { return machine_.plan(); }
  Standing standing() const override { return machine_.standing(); }
  SampleCount& samples() override { return machine_.samples(); }
  double work() const override { return machine_.work(); }
  std::uint64_t steps_begun() const override { return machine_.steps_begun(); }
  std::uint64_t step_of_state() const override { return machine_.step_of_state(); }
  void read_state(const ValueSink& sink) override { machine_.read_state(sink); }
  std::vector<Values> state_to_offer() override { return machine_.state_to_offer(); }
  RunState run_state(std::uint64_t step, std::vector<Values> parts) const override {
    return machine_.run_state(step, std::move(parts));
  }
  void load_state(std::span<const float> state, std::uint64_t step, Standing standing,
                  double work) override {
    machine_.load_state(state, step, standing, work);
  }
  void take_up(const RunState& downloaded) override { machine_.take_up(downloaded); }
  void continue_period(const PartialPeriod& period, std::span<const float> parameters) override {
    machine_.continue_period(period, parameters);
  }
  bool is_over(const Run& run) const override { return machine_.is_over(run); }
  std::optional<StepRequest> begin_closing(Run run) override { return machine_.begin_closing(run); }
  void settle(StepOutcome outcome) override { machine_.settle(std::move(outcome)); }
  void abandon() override { machine_.abandon(); }
  bool has_final_state() const override { return machine_.has_final_state(); }

  // The replica of auto mode is read without callbacks, and offered after every step.
  bool has_failed() const override {
    if constexpr (!is_auto) return machine_.has_failed();
    return false;
  }
  std::optional<Values> take_settled() override {
    if constexpr (!is_auto) return machine_.take_settled();
    return std::nullopt;
  }
  std::uint64_t position() const override {
    if constexpr (is_auto) return machine_.position();
    return 0;
  }
  void reach([[maybe_unused]] std::uint64_t position) override {
    if constexpr (is_auto) machine_.reach(position);
  }
  bool is_outside() const override {
    if constexpr (is_auto) return machine_.is_outside();
    return false;
  }
  void set_outside([[maybe_unused]] bool is_outside) override {
    if constexpr (is_auto) machine_.set_outside(is_outside);
  }

 private:
  static constexpr bool is_auto = requires(Machine machine) { machine.position(); };

  Machine& machine_;
};

template <class Machine>
std::unique_ptr<SharedState> shared_state_of(Machine& machine) {
  return std::make_unique<SharedStateOf<Machine>>(machine);
}

}  // namespace moshpit
