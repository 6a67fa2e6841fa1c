// TrainingWorld: what every method of an experiment shares: the devices' parameters, momenta and
// shards, real gradients of a real model, the time that a local step is charged with, the
// learning-rate schedule, and the accuracy as training goes on. What is sent to whom, and when, is
// the method's.
//
// The same plan and seed give the same run. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/random.hpp"
#include "lab/experiment/training/cluster.hpp"
#include "lab/experiment/training/model.hpp"
#include "lab/experiment/training/timeline.hpp"
#include "lab/experiment/training/wires.hpp"
#include "models/data/shard.hpp"
#include "models/mlp/sgd.hpp"

namespace moshpit {

// A GTX 1080 Ti holds 64 samples of ResNet-50 at a time, a quarter of a batch: gradients are added
// up, and whoever averages beside its steps holds something newer in between.
constexpr std::size_t parts_of_a_batch = 4;

// The same for every method of a comparison, but for rate, period and slow momentum, which are
// chosen for each from the same grid.
struct TrainingPlan {
  float rate = 0.1f;
  std::uint32_t period = 1;  // local steps from one communication to the next
  // So much of what its average has moved by a device adds to each (RunPlan::slow_momentum).
  float slow_momentum = 0;
  std::size_t batch = 16;  // samples of a local step, really trained
  // Of an averaging step of Moshpit SGD: in the paper's experiment one round takes the place of one
  // of PushSum.
  std::uint32_t rounds = 1;
  double passes = 8;             // over the training set, of all devices together; then it is over
  std::size_t evaluations = 45;  // evenly over the samples
  std::uint64_t seed = 1;
  SgdOptions sgd{.momentum = 0.9f, .nesterov = true, .weight_decay = 1e-4f};
};

// Exchanges with so many peers at a time after which every device may have heard of all others'
// parameters.
inline std::size_t exchanges_to_mean(std::size_t devices, std::size_t peers) {
  std::size_t exchanges = 0;
  for (std::size_t heard = 1; heard < devices; heard *= peers + 1) ++exchanges;
  return exchanges;
}

struct CurvePoint {
  double samples = 0;
  double seconds = 0;   // of virtual time
  double accuracy = 0;  // on the test set, of the mean of all devices' parameters
};

struct TrainingCurve {
  std::vector<CurvePoint> points;  // the last one after all samples
  double own_accuracy = 0;         // at the end, of single devices' own parameters, the mean
};

class TrainingWorld {
 public:
  // All references must outlive this.
  TrainingWorld(const Cluster& cluster, const TrainingPlan& plan, Model& model,
                const Dataset& dataset, std::size_t more_hosts = 0);

  const Cluster& cluster() const { return cluster_; }
  const TrainingPlan& plan() const { return plan_; }
  std::size_t size() const { return devices_.size(); }  // devices
  Timeline& timeline() { return timeline_; }
  Wires& wires() { return wires_; }
  Random& random() { return random_; }  // the method's own

  std::vector<float>& parameters(std::size_t device) { return devices_[device].parameters; }
  // The share of its parameters in the mean that is looked at: 1, unless the method is PushSum.
  double& weight(std::size_t device) { return devices_[device].weight; }
  Duration step_time(std::size_t device) const { return cluster_.step_time(device); }

  // The slope of the loss of the device's next batch, at these parameters. It stands until the next
  // call.
  std::span<const float> gradient(std::size_t device, std::span<const float> at) {
    return gradient(device, at, plan_.batch);
  }
  // The same in parts, each at what the device holds then: adds the next one to slope(device),
  // which the first one begins anew. Answers with its samples.
  std::size_t add_part(std::size_t device, std::size_t part);
  std::span<float> slope(std::size_t device) { return devices_[device].slope; }
  // One step of the device's optimizer, at the rate of this moment.
  void descend(std::size_t device, std::span<const float> gradient);
  // A local step: both on the device's own parameters.
  void step(std::size_t device);
  // To be told whenever the device has averaged its parameters with others. After so many times as
  // could bring all to the mean it adds the slow momentum, as the product does.
  void averaged(std::size_t device, std::size_t times);
  // One step on the mean slope of one batch of each device, the same on all of them. Requires: all
  // hold the same parameters, and took no other steps.
  void step_together();

  // So many batches were trained by now. Evaluates if it is time to.
  void count(std::size_t batches, Time now);
  // All samples are trained: nobody begins another step.
  double budget() const { return budget_; }  // of samples
  bool over() const { return samples_ >= budget_; }

  // Requires: over().
  TrainingCurve finish() &&;

 private:
  struct DeviceState {
    std::vector<float> parameters;
    std::vector<float> slope;    // of the parts of its batch so far
    std::vector<float> average;  // when a slow momentum was added last
    Sgd sgd;
    Shard shard;
    double weight = 1;
    std::size_t averages = 0;
  };

  std::span<const float> gradient(std::size_t device, std::span<const float> at,
                                  std::size_t samples);
  float rate() const;
  std::vector<float> mean() const;
  void evaluate(Time now);

  const Cluster& cluster_;
  const TrainingPlan& plan_;
  Model& model_;
  const Dataset& dataset_;
  Timeline timeline_;
  Random random_;
  Wires wires_;
  std::vector<DeviceState> devices_;
  std::vector<float> gradient_;
  Batch batch_;
  double samples_ = 0;
  double budget_;
  double next_evaluation_ = 0;
  TrainingCurve curve_;
};

}  // namespace moshpit
