// Trainee: a peer that trains in the simulated world: the product's Participant and Training, real
// gradients of a real model, and virtual time for the work. What Trainer is for a thread, this is
// for a coroutine.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "loop/event.hpp"
#include "loop/task_group.hpp"
#include "moshpit/checkpoint.hpp"
#include "peer/participant.hpp"
#include "peer/progress_board.hpp"
#include "sim/swarm/simulated_host.hpp"
#include "sim/world.hpp"
#include "train/shared_state.hpp"
#include "train/training.hpp"

namespace moshpit::sim {

// What a device works on. It outlives the trainee.
class Study {
 public:
  virtual ~Study() = default;
  virtual TrainedModel trained() = 0;
  // Computes the gradients of the next part of a batch, which add up to those of the batch; answers
  // with its samples.
  virtual double work() = 0;
  // Of a batch.
  virtual int parts() { return 1; }
  // That a batch takes on this device.
  virtual Duration takes() = 0;
  // An interruption before the next batch that the others are not told of.
  virtual Duration pause() { return Duration{0}; }
  virtual void batch_added() {}
  // In auto mode, averages reach the model only here, and when the run ends.
  virtual void exchanged() {}
  // Likewise: the CPU time of applying or packing so many values.
  virtual Duration time_of_pass(std::size_t /*values*/) { return Duration{0}; }
  // It has been trained enough: the peer stops between two batches, whatever the run's plan says.
  virtual bool is_over() { return false; }
  // A step of the run is given all work done so far.
  virtual void handed_over(const StepRequest&) {}
  // How late this device is for the step that is about to begin.
  virtual Duration delay() { return Duration{0}; }
  // A step was settled; its outcome was there so long after it was to begin.
  virtual void settled(const StepReport&, Duration) {}
};

struct TraineeOptions {
  Membership membership;
  RunPlan plan;
  std::vector<Address> entrance;  // empty: this peer founds the run
  // Of those that begin together. Whoever has none comes later, and downloads the others' state.
  std::optional<std::uint64_t> place;
  bool begins_with_the_run = false;  // although it has no place, and claims one
  std::optional<Checkpoint> checkpoint{};
  // The state after a step is hashed only when a late peer asks for it, as with Offering::soon.
  bool hashes_on_demand = false;
};

class Trainee {
 public:
  Trainee(Host& host, TraineeOptions options, Study& study);

  bool is_placed() const { return joined_ && participant_.averager().is_placed(); }
  void begin() { begin_.set(); }  // all are there: training may start
  bool is_finished() const { return finished_; }
  bool trains() const { return training_ != nullptr; }
  // Requires: trains().
  const SharedState& shared() const { return *training_; }
  // Requires: another mode than auto.
  const Training& training() const { return *inline_; }
  std::vector<float> state() { return training_->state(); }
  Checkpoint checkpoint();
  // Requires: auto mode.
  const AutoTraining& auto_training() const { return auto_->training(); }
  AutoTraining& auto_training() { return auto_->training(); }
  Duration waited() const { return auto_->waited(); }
  Participant& participant() { return participant_; }

 private:
  bool is_founding() const { return options_.place || options_.begins_with_the_run; }
  std::uint64_t saved_step() const { return options_.checkpoint ? options_.checkpoint->step : 0; }
  Task<> live();
  Task<> join();
  bool resume(const Checkpoint& saved);
  Task<> take_up();
  void take_up_from(const Result<RunState>& state);
  Task<> train();
  Task<> take_up_the_end();
  Task<> finish();
  bool begin_closing();
  Task<> settle_one();
  Task<double> compute_batch();
  void go_on_within_batch();
  void add_batch(double samples);
  Training::Run run();
  void begin_step(StepRequest request);
  Task<> average(StepRequest request, Duration delay);
  void settle();
  void step_settled(const StepReport& report, Duration took);
  void offer(std::vector<Values> parts);
  Task<> hash(RunState state);
  RunState replica();
  void make_training();
  Task<> settle_where_it_must();

  Loop& loop_;
  TraineeOptions options_;
  Study& study_;
  Participant participant_;
  Event begin_;
  Event averaged_;
  std::optional<Training> inline_;
  std::optional<SimulatedHost> auto_;
  std::unique_ptr<SharedState> training_;  // of either
  std::optional<StepOutcome> outcome_;     // of the step under way
  Duration took_{0};                       // with the delay before it
  WorkSpeed speed_;
  bool joined_ = false;
  bool finished_ = false;
  TaskGroup tasks_;
};

}  // namespace moshpit::sim
