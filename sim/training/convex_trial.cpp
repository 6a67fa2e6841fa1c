#include "sim/training/convex_trial.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <memory>

#include "sim/training/auto_fleet.hpp"
#include "sim/training/convex_model.hpp"

namespace moshpit::sim {
namespace {

constexpr double steps_at_speed_1 = 400;
// Of the first loss. One machine has converged below it.
constexpr double converged_alone = 0.05;
// Without label noise the loss falls exponentially, so a short lag is a large factor. Below this
// share of the first loss, the fleet is not compared.
constexpr double solved = 1e-3;
// The last loss of a run at a high learning rate varies by about so much.
constexpr double tolerated_factor = 2;

// The worst of three, because a lucky run near the edge of stability is no convergence.
double loss_alone(const ConvexProblem& problem) {
  double worst = 0;
  for (std::uint64_t data = 1; data <= 3; ++data) {
    ConvexModel model(problem, Random(data));
    for (std::uint64_t step = 0; step < problem.steps; ++step) {
      model.compute_gradients();
      model.step();
    }
    if (!(model.validation_loss() <= worst)) worst = model.validation_loss();
    if (!(worst < converged_alone)) break;
  }
  return worst;
}

// False if there is none.
bool choose_lr(ConvexProblem& problem, bool is_highest) {
  constexpr int halvings = 16;
  problem.lr = 1;
  for (int i = 0; !(loss_alone(problem) < converged_alone); ++i, problem.lr /= 2) {
    if (i == halvings) return false;
  }
  ConvexProblem lower = problem;
  lower.lr /= 4;
  if (!is_highest && loss_alone(lower) < converged_alone) problem = lower;
  return true;
}

// The links make periods of up to a twelfth of the run, which can be 100 steps. Slower links would
// take seconds for one frame of this small model, and peers would take each other for dead.
FleetOptions draw_fleet(Random& random, std::size_t peers, std::uint64_t steps) {
  constexpr std::array speeds{1.0, 0.5, 0.25, 0.1};
  constexpr std::array bulk_weights{1.0, 1.2e3, 4e3, 1e4};
  FleetOptions options{.speeds = {1}, .steps = steps, .seed = random.next()};
  const bool is_equal = random.chance(0.5);
  while (options.speeds.size() < peers) {
    options.speeds.push_back(is_equal ? 1 : speeds.at(random.below(speeds.size())));
  }
  options.network = slow_links();
  // Beyond four peers a fragment has too few chunks for equal slices, and a period takes longer.
  const double share = peers <= 4 ? 1 : 3 / static_cast<double>(peers);
  options.network.bulk_weight =
      std::max(1.0, share * bulk_weights.at(random.below(bulk_weights.size())));
  options.pauses_a_step = random.chance(0.3) ? 0.01 : 0;
  for (double& speed : options.speeds) speed *= static_cast<double>(steps) / steps_at_speed_1;
  return options;
}

}  // namespace

bool ConvexOutcome::has_converged() const {
  return fleet < std::max(solved, tolerated_factor * alone);
}

std::optional<ConvexOutcome> run_convex_trial(std::uint64_t seed,
                                              std::optional<std::size_t> peers) {
  Random random(seed);
  ConvexProblem problem = ConvexProblem::draw(random);
  if (!choose_lr(problem, random.chance(0.5))) return std::nullopt;
  const std::size_t drawn = 2 + random.below(5);
  FleetOptions options = draw_fleet(random, peers.value_or(drawn), problem.steps);
  options.model = [&](Random data) { return std::make_unique<ConvexModel>(problem, data); };
  AutoFleet fleet(options);
  const bool has_finished = fleet.finish();
  const double period =
      fleet.peer(0).auto_training().cadence().value_or(Cadence()).period_in_steps();
  return ConvexOutcome{
      loss_alone(problem), has_finished ? fleet.model(0).validation_loss() : 1,
      fmt::format("{}; speeds {::.2g}, period {:.1f}{}", problem.text(), options.speeds, period,
                  options.pauses_a_step > 0 ? ", pauses" : "")};
}

}  // namespace moshpit::sim
