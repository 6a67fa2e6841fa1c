// Study: the comparison of all methods on one cluster: which runs there are, how rate and period
// are chosen for each method by the same rule, and what the runs come to. What runs them, and keeps
// what is done, is the caller's.
//
// 1. AR-SGD on the homogeneous cluster, every rate, some seeds; the rate with the highest final
//    accuracy, other seeds. The targets are its mean final accuracy minus 1, 0.5 and 2 points.
// 2. Every method of the plan, every rate, period and slow momentum, one seed; those that come to
//    the main target, a few seeds. The best is that which comes to it with the most of them; of
//    those, one that ends half a point below AR-SGD or higher; of those, the first. Where none
//    comes to it, the one with the highest final accuracy. With fragments the periods are doubled.
//    Auto mode has only a rate to choose.
// 3. Every method as chosen: all seeds, and with devices of other speeds.
//
// Seeds that choose measure nothing: a choice that they were lucky with has to hold with others.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "lab/experiment/training/methods.hpp"

namespace moshpit {

struct RunChoice {
  Method method = Method::all_reduce;
  std::string cluster;
  double speed = 1;  // of the devices
  float rate = 0.1f;
  std::uint32_t period = 1;
  float slow_momentum = 0;
  std::uint64_t seed = 1;
};

struct StudyPlan {
  std::string cluster;
  // A smaller one may stand for it where each method's settings are chosen. Not for those that make
  // one batch of all devices': the rate depends on how large it is.
  std::string cluster_to_choose;
  std::vector<Method> methods;
  std::vector<float> rates;
  std::vector<std::uint32_t> periods;
  std::vector<float> slow_momenta;
  std::vector<double> speeds;  // of the devices; the first one is 1
  std::uint64_t seeds = 3;
  std::uint64_t seeds_to_choose = 1;  // each method's settings by
  std::uint64_t seeds_of_target = 1;  // to choose its rate by, and at least as many to set it
  std::uint64_t seeds_at_other_speeds = 3;
};

// Results in the order of the choices; nothing if it was interrupted.
using RunAll =
    std::function<std::optional<std::vector<TrainingResult>>(const std::vector<RunChoice>&)>;

constexpr std::size_t target_count = 3;
// Below the final accuracy of AR-SGD. The first one is that which counts.
constexpr std::array<double, target_count> below_all_reduce{0.01, 0.005, 0.02};

struct TargetOutcome {
  std::uint64_t reached = 0;  // seeds
  double seconds = 0;         // the mean over those
  double samples = 0;
};

struct MethodOutcome {
  Method method = Method::all_reduce;
  float rate = 0;
  std::uint32_t period = 1;
  float slow_momentum = 0;
  std::uint64_t seeds = 0;
  double final_accuracy = 0;  // the mean over the seeds
  double final_deviation = 0;
  double own_accuracy = 0;
  double samples_per_second = 0;  // charged as ResNet-50's
  double predicted_samples_per_second = 0;
  double dollars_per_hour = 0;
  std::array<TargetOutcome, target_count> targets;
  AveragingTally tally;
  std::vector<CurvePoint> curve;  // of the first seed

  bool reaches(std::size_t target) const { return targets[target].reached == seeds; }
};

struct SpeedOutcome {
  double speed = 1;
  std::vector<MethodOutcome> methods;
  double most_samples_per_second = 0;  // if no device ever waits

  const MethodOutcome* find(Method method) const;  // nothing if it is not compared
  // Of those that reach the target with every seed.
  const MethodOutcome* best_gossip(std::size_t target) const;
  const MethodOutcome* best_push_sum(std::size_t target) const;
  // The fastest kind of Moshpit SGD; nothing if none reaches it with every seed.
  const MethodOutcome* best_moshpit(std::size_t target) const;
  // The fastest kind of AR-SGD.
  const MethodOutcome* best_all_reduce(std::size_t target) const;
  // Of all methods but Moshpit SGD, local SGD among them.
  const MethodOutcome* best_baseline(std::size_t target) const;
  // So many times as long as Moshpit SGD; nothing if one of the two does not reach it.
  std::optional<double> over(const MethodOutcome* other, std::size_t target) const;
  std::optional<double> over_best_gossip(std::size_t target) const;
  std::optional<double> over_all_reduce(std::size_t target) const;
};

struct StudyOutcome {
  double all_reduce_accuracy = 0;  // homogeneous
  std::array<double, target_count> targets{};
  std::vector<SpeedOutcome> speeds;  // in the order of the plan
};

// When a curve first comes to the accuracy, straight between its points.
std::optional<CurvePoint> first_at(const std::vector<CurvePoint>& curve, double accuracy);

// Nothing if it was interrupted. `cluster_of` answers clusters by name and speed.
std::optional<StudyOutcome> run_study(
    const StudyPlan& plan, const std::function<Cluster(const std::string&, double)>& cluster_of,
    const RunAll& run_all);

}  // namespace moshpit
