// Runs seeded training trials under the training checker. The exit code is 1 if it found anything.
//   check_training FIRST_SEED COUNT   one line for each seed with findings, and the totals
//   check_training SEED               each step of each peer in that seed
#include <cstdint>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>
#include <string>

#include "base/hash.hpp"
#include "moshpit/ids.hpp"
#include "sim/swarm/memory.hpp"
#include "sim/training/training_trial.hpp"

namespace moshpit::sim {
namespace {

int replay(std::uint64_t seed) {
  const TrialPlan plan = TrialPlan::draw(seed);
  fmt::print("{}\n", plan.text());
  const auto print = [](const std::string& line) { fmt::print("{}\n", line); };
  const auto findings = run_training_trial(plan, seed, print).findings;
  for (const Finding& finding : findings) fmt::print("{}: {}\n", finding.judge, finding.sentence);
  return findings.empty() ? 0 : 1;
}

int check(std::uint64_t first, std::uint64_t count) {
  std::map<std::string, std::size_t> failed_seeds;
  std::size_t compared = 0;
  Hasher traces;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const TrialPlan plan = TrialPlan::draw(seed);
    const TrainingTrialOutcome outcome = run_training_trial(plan, seed);
    compared += outcome.steps_compared;
    traces.add(outcome.trace);
    std::set<std::string> checks;
    for (const Finding& finding : outcome.findings) {
      if (!checks.insert(finding.judge).second) continue;
      ++failed_seeds[finding.judge];
      fmt::print("training seed {}: {}: {} ({})\n", seed, finding.judge, finding.sentence,
                 plan.text());
    }
  }
  fmt::print("{} seeds, replicas compared in {} steps, trace {}, seeds with findings: {}\n", count,
             compared, RoundId{traces.digest()}.brief(), failed_seeds);
  return failed_seeds.empty() && compared > 0 ? 0 : 1;
}

}  // namespace
}  // namespace moshpit::sim

int main(int argc, char** argv) {
  moshpit::sim::prefer_large_pages();
  if (argc == 2) return moshpit::sim::replay(std::stoull(argv[1]));
  if (argc == 3) return moshpit::sim::check(std::stoull(argv[1]), std::stoull(argv[2]));
  fmt::print(stderr, "Usage: check_training FIRST_SEED COUNT, or check_training SEED\n");
  return 2;
}
