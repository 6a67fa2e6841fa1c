// Trains seeded convex problems in auto mode, beside one machine. The exit code is 1 if a fleet
// ends far above one machine's loss.
//   check_convergence FIRST_SEED COUNT [PEERS]
// It prints each trial in which the fleet ends worse than one machine, and the totals.
#include <cstdio>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <vector>

#include "sim/training/convex_trial.hpp"

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() != 2 && words.size() != 3) {
    fmt::print(stderr, "Usage: check_convergence FIRST_SEED COUNT [PEERS]\n");
    return 2;
  }
  const std::uint64_t first = std::stoull(words[0]);
  std::optional<std::size_t> peers;
  if (words.size() == 3) peers = std::stoull(words[2]);
  int trials = 0;
  int worse = 0;
  int failed = 0;
  for (std::uint64_t seed = first; seed < first + std::stoull(words[1]); ++seed) {
    const auto outcome = moshpit::sim::run_convex_trial(seed, peers);
    trials += outcome ? 1 : 0;
    if (!outcome || outcome->fleet <= outcome->alone) continue;
    ++worse;
    failed += outcome->has_converged() ? 0 : 1;
    fmt::print("convex seed {}: {}: {:.3g}, and alone {:.3g} ({})\n", seed,
               outcome->has_converged() ? "worse" : "far worse", outcome->fleet, outcome->alone,
               outcome->text);
    std::fflush(stdout);
  }
  fmt::print("{} trials, {} worse than one machine, {} not converged\n", trials, worse, failed);
  return failed == 0 && trials > 0 ? 0 : 1;
}
