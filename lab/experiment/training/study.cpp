#include "lab/experiment/training/study.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/assert.hpp"
#include "lab/experiment/training/cost_model.hpp"

namespace moshpit {
namespace {

constexpr std::uint64_t first_seed = 1;
constexpr std::uint64_t first_seed_to_choose = 1001;
constexpr const char* where_the_target_is_set = "homogeneous";

using Results = std::vector<TrainingResult>;

double final_of(const TrainingResult& result) { return result.curve.points.back().accuracy; }

double mean_final(const Results& results) {
  double sum = 0;
  for (const TrainingResult& result : results) sum += final_of(result);
  return sum / static_cast<double>(results.size());
}

// All that is tried with one method.
std::vector<RunChoice> grid_of(const StudyPlan& plan, Method method, const std::string& cluster) {
  std::vector<RunChoice> grid;
  for (const float rate : plan.rates) {
    if (!describe(method).averages_parameters || method == Method::moshpit_auto) {
      grid.push_back({method, cluster, 1, rate});
      continue;
    }
    // A period of one step has no room for fragments.
    const std::uint32_t stretch = method == Method::moshpit_fragments ? 2 : 1;
    for (const std::uint32_t period : plan.periods) {
      for (const float slow : plan.slow_momenta) {
        grid.push_back({method, cluster, 1, rate, stretch * period, slow});
      }
    }
  }
  return grid;
}

std::vector<RunChoice> with_seeds(const RunChoice& choice, std::uint64_t first,
                                  std::uint64_t seeds) {
  std::vector<RunChoice> all(seeds, choice);
  for (std::uint64_t i = 0; i < seeds; ++i) all[i].seed = first + i;
  return all;
}

void append(std::vector<RunChoice>& all, const std::vector<RunChoice>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

void add(AveragingTally& sum, const AveragingTally& one) {
  sum.steps += one.steps;
  sum.seconds += one.seconds;
  sum.rounds += one.rounds;
  sum.rounds_averaged += one.rounds_averaged;
  sum.members += one.members;
  sum.rounds_failed += one.rounds_failed;
}

TargetOutcome outcome_of(const Results& results, double target) {
  TargetOutcome outcome;
  for (const TrainingResult& result : results) {
    const auto point = first_at(result.curve.points, target);
    if (!point) continue;
    ++outcome.reached;
    outcome.seconds += point->seconds;
    outcome.samples += point->samples;
  }
  if (outcome.reached > 0) outcome.seconds /= static_cast<double>(outcome.reached);
  if (outcome.reached > 0) outcome.samples /= static_cast<double>(outcome.reached);
  return outcome;
}

// Comes to the target with more seeds, or with as many and ends where the second one is, or as well
// and earlier; where neither comes to the target, the more accurate in the end.
bool is_better(const Results& one, const Results& other, double target, double wanted_in_the_end) {
  const TargetOutcome here = outcome_of(one, target);
  const TargetOutcome there = outcome_of(other, target);
  if (here.reached != there.reached) return here.reached > there.reached;
  if (here.reached == 0) return mean_final(one) > mean_final(other);
  const bool ends_well = mean_final(one) >= wanted_in_the_end;
  const bool other_does = mean_final(other) >= wanted_in_the_end;
  if (ends_well != other_does) return ends_well;
  return here.seconds < there.seconds;
}

class Study {
 public:
  Study(const StudyPlan& plan, const std::function<Cluster(const std::string&, double)>& cluster_of,
        const RunAll& run_all)
      : plan_(plan), cluster_of_(cluster_of), run_all_(run_all) {}

  std::optional<StudyOutcome> run() {
    if (!set_targets() || !choose() || !measure()) return std::nullopt;
    return std::move(outcome_);
  }

 private:
  bool set_targets() {
    const auto grid = grid_of(plan_, Method::all_reduce, where_the_target_is_set);
    const auto tried = try_all(grid, plan_.seeds_of_target);
    if (!tried) return false;
    const auto best = std::ranges::max_element(*tried, {}, mean_final);
    const RunChoice& chosen = grid[static_cast<std::size_t>(best - tried->begin())];
    const std::uint64_t seeds = std::max(plan_.seeds, plan_.seeds_of_target);
    const auto results = run_all_(with_seeds(chosen, first_seed, seeds));
    if (!results) return false;
    outcome_.all_reduce_accuracy = mean_final(*results);
    for (std::size_t i = 0; i < target_count; ++i) {
      outcome_.targets[i] = outcome_.all_reduce_accuracy - below_all_reduce[i];
    }
    return true;
  }

  // The results of each choice in turn, with as many seeds.
  std::optional<std::vector<Results>> try_all(const std::vector<RunChoice>& grid,
                                              std::uint64_t seeds) const {
    std::vector<RunChoice> all;
    for (const RunChoice& choice : grid)
      append(all, with_seeds(choice, first_seed_to_choose, seeds));
    const auto results = run_all_(all);
    if (!results) return std::nullopt;
    std::vector<Results> tried;
    for (auto next = results->begin(); next != results->end();) {
      const auto end = next + static_cast<std::ptrdiff_t>(seeds);
      tried.emplace_back(std::exchange(next, end), end);
    }
    return tried;
  }

  // All methods' runs at once, so that no processor waits for the last of one method.
  bool choose() {
    std::vector<RunChoice> grid;
    for (const Method method : plan_.methods) {
      const bool alike = describe(method).averages_parameters;
      append(grid, grid_of(plan_, method, alike ? plan_.cluster_to_choose : plan_.cluster));
    }
    const auto first = try_all(grid, 1);
    if (!first) return false;
    grid = contenders(grid, *first);
    const auto tried = try_all(grid, plan_.seeds_to_choose);
    if (!tried) return false;
    for (const Method method : plan_.methods) {
      chosen_.push_back(grid[best_of(method, grid, *tried)]);
    }
    return true;
  }

  // Those that come to the target; where none of a method does, the best.
  std::vector<RunChoice> contenders(const std::vector<RunChoice>& grid,
                                    const std::vector<Results>& tried) const {
    std::vector<RunChoice> all;
    for (std::size_t i = 0; i < grid.size(); ++i) {
      const bool comes_to_it = outcome_of(tried[i], outcome_.targets[0]).reached > 0;
      if (comes_to_it || best_of(grid[i].method, grid, tried) == i) all.push_back(grid[i]);
    }
    return all;
  }

  std::size_t best_of(Method method, const std::vector<RunChoice>& grid,
                      const std::vector<Results>& tried) const {
    const auto& [target, closer, farther] = outcome_.targets;
    std::optional<std::size_t> best;
    for (std::size_t i = 0; i < grid.size(); ++i) {
      if (grid[i].method != method) continue;
      if (!best || is_better(tried[i], tried[*best], target, closer)) best = i;
    }
    return best.value();
  }

  bool measure() {
    std::vector<RunChoice> all;
    for (const double speed : plan_.speeds) {
      for (const RunChoice& chosen : chosen_) {
        append(all, with_seeds(at(chosen, speed), first_seed, seeds(speed)));
      }
    }
    const auto results = run_all_(all);
    if (!results) return false;
    auto next = results->begin();
    for (const double speed : plan_.speeds) {
      SpeedOutcome at_speed{speed, {}, cluster_of_(plan_.cluster, speed).samples_per_second()};
      for (const RunChoice& chosen : chosen_) {
        const auto count = static_cast<std::ptrdiff_t>(seeds(speed));
        at_speed.methods.push_back(summarise(at(chosen, speed), Results(next, next + count)));
        next += count;
      }
      outcome_.speeds.push_back(std::move(at_speed));
    }
    return true;
  }

  std::uint64_t seeds(double speed) const {
    return speed == 1 ? plan_.seeds : plan_.seeds_at_other_speeds;
  }
  RunChoice at(RunChoice choice, double speed) const {
    choice.cluster = plan_.cluster;
    choice.speed = speed;
    return choice;
  }

  MethodOutcome summarise(const RunChoice& choice, const Results& results) const {
    const Cluster cluster = cluster_of_(choice.cluster, choice.speed);
    MethodOutcome outcome;
    outcome.method = choice.method;
    outcome.rate = choice.rate;
    outcome.period = choice.period;
    outcome.slow_momentum = choice.slow_momentum;
    outcome.seeds = results.size();
    outcome.final_accuracy = mean_final(results);
    double squares = 0;
    for (const TrainingResult& result : results) {
      squares += std::pow(final_of(result) - outcome.final_accuracy, 2);
      outcome.own_accuracy += result.curve.own_accuracy / static_cast<double>(results.size());
      outcome.samples_per_second +=
          result.charged_samples_per_second / static_cast<double>(results.size());
      add(outcome.tally, result.tally);
    }
    const auto others = static_cast<double>(std::max<std::size_t>(1, results.size() - 1));
    outcome.final_deviation = std::sqrt(squares / others);
    outcome.predicted_samples_per_second =
        predicted_samples_per_second(choice.method, cluster, choice.period);
    for (const Device& device : cluster.devices)
      outcome.dollars_per_hour += device.dollars_per_hour;
    for (std::size_t i = 0; i < target_count; ++i) {
      outcome.targets[i] = outcome_of(results, outcome_.targets[i]);
    }
    outcome.curve = results.front().curve.points;
    return outcome;
  }

  const StudyPlan& plan_;
  const std::function<Cluster(const std::string&, double)>& cluster_of_;
  const RunAll& run_all_;
  StudyOutcome outcome_;
  std::vector<RunChoice> chosen_;  // in the order of the plan
};

}  // namespace

std::optional<CurvePoint> first_at(const std::vector<CurvePoint>& curve, double accuracy) {
  CurvePoint before;
  for (const CurvePoint& point : curve) {
    if (point.accuracy >= accuracy) {
      const double part = (accuracy - before.accuracy) / (point.accuracy - before.accuracy);
      return CurvePoint{before.samples + part * (point.samples - before.samples),
                        before.seconds + part * (point.seconds - before.seconds), accuracy};
    }
    before = point;
  }
  return std::nullopt;
}

const MethodOutcome* SpeedOutcome::find(Method method) const {
  const auto found = std::ranges::find(methods, method, &MethodOutcome::method);
  return found == methods.end() ? nullptr : &*found;
}

namespace {

// Of the methods of a kind that reach the target with every seed.
template <class IsOfKind>
const MethodOutcome* earliest(const SpeedOutcome& at_speed, std::size_t target,
                              IsOfKind is_of_kind) {
  const MethodOutcome* best = nullptr;
  for (const MethodOutcome& outcome : at_speed.methods) {
    if (!is_of_kind(describe(outcome.method)) || !outcome.reaches(target)) continue;
    if (best && best->targets[target].seconds <= outcome.targets[target].seconds) continue;
    best = &outcome;
  }
  return best;
}

}  // namespace

const MethodOutcome* SpeedOutcome::best_gossip(std::size_t target) const {
  return earliest(*this, target, [](const MethodDescription& one) { return one.is_gossip; });
}

const MethodOutcome* SpeedOutcome::best_push_sum(std::size_t target) const {
  return earliest(*this, target, is_push_sum);
}

const MethodOutcome* SpeedOutcome::best_moshpit(std::size_t target) const {
  return earliest(*this, target, [](const MethodDescription& one) { return one.is_moshpit; });
}

const MethodOutcome* SpeedOutcome::best_all_reduce(std::size_t target) const {
  return earliest(*this, target, [](const MethodDescription& one) { return one.is_all_reduce; });
}

const MethodOutcome* SpeedOutcome::best_baseline(std::size_t target) const {
  return earliest(*this, target, [](const MethodDescription& one) { return !one.is_moshpit; });
}

std::optional<double> SpeedOutcome::over(const MethodOutcome* other, std::size_t target) const {
  const MethodOutcome* moshpit = best_moshpit(target);
  if (!other || !moshpit || !other->reaches(target)) return std::nullopt;
  return other->targets[target].seconds / moshpit->targets[target].seconds;
}

std::optional<double> SpeedOutcome::over_best_gossip(std::size_t target) const {
  return over(best_gossip(target), target);
}

std::optional<double> SpeedOutcome::over_all_reduce(std::size_t target) const {
  return over(best_all_reduce(target), target);
}

std::optional<StudyOutcome> run_study(
    const StudyPlan& plan, const std::function<Cluster(const std::string&, double)>& cluster_of,
    const RunAll& run_all) {
  MOSHPIT_ASSERT(!plan.rates.empty() && !plan.periods.empty() && plan.seeds > 0);
  MOSHPIT_ASSERT(!plan.methods.empty() && !plan.speeds.empty() && plan.speeds.front() == 1);
  MOSHPIT_ASSERT(plan.seeds_at_other_speeds > 0);
  return Study(plan, cluster_of, run_all).run();
}

}  // namespace moshpit
