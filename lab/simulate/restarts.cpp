#include "lab/simulate/restarts.hpp"

#include "lab/experiment/averaging_run.hpp"
#include "lab/simulate/side_by_side.hpp"
#include "lab/simulate/threads.hpp"

namespace moshpit {
namespace {

// Shorter if interrupted.
ErrorPerRound run_restart(const AveragingPlan& plan, std::uint64_t seed, ProgressBar& bar,
                          const Interrupt& interrupt) {
  AveragingRun run(plan, seed);
  ErrorPerRound curve{run.error()};
  while (curve.size() <= plan.rounds_max && !interrupt.requested()) {
    run.play_round();
    curve.push_back(run.error());
    bar.advance();
  }
  return curve;
}

std::uint32_t count_rounds_of_restart(const AveragingPlan& plan, std::uint64_t seed,
                                      const Interrupt& interrupt) {
  AveragingRun run(plan, seed);
  for (std::uint32_t round = 1; round <= plan.rounds_max && !interrupt.requested(); ++round) {
    run.play_round();
    if (run.error() <= plan.target) return round;
  }
  return plan.rounds_max + 1;
}

// `restart` takes a seed. Nothing if interrupted.
template <class Outcome, class Restart>
std::optional<std::vector<Outcome>> play_all(const AveragingPlan& plan, const Interrupt& interrupt,
                                             const Restart& restart) {
  const auto seeds = restart_seeds(plan);
  return side_by_side<Outcome>(seeds.size(), cores(), interrupt,
                               [&](std::size_t i) { return restart(seeds[i]); });
}

}  // namespace

std::optional<std::vector<ErrorPerRound>> run_restarts(const AveragingPlan& plan,
                                                       const std::string& title,
                                                       const Interrupt& interrupt) {
  ProgressBar bar(title, std::uint64_t{plan.restarts} * plan.rounds_max);
  return play_all<ErrorPerRound>(
      plan, interrupt, [&](std::uint64_t seed) { return run_restart(plan, seed, bar, interrupt); });
}

std::optional<std::vector<std::uint32_t>> count_rounds(const AveragingPlan& plan, ProgressBar& bar,
                                                       const Interrupt& interrupt) {
  return play_all<std::uint32_t>(plan, interrupt, [&](std::uint64_t seed) {
    const std::uint32_t rounds = count_rounds_of_restart(plan, seed, interrupt);
    bar.advance();
    return rounds;
  });
}

}  // namespace moshpit
