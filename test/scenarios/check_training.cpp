// Runs seeded training trials under the training checker. The exit code is 1 if it found anything.
//   check_training [--streaming | --auto | --sites | --large] [--resumes] FIRST_SEED COUNT [PEERS]
// It prints one line for each seed with findings, and the totals. A count of 1 also shows each step
// of each peer. Without PEERS, each seed draws 2 to 20. With --streaming, every trial is an
// outer run with fragments and int4; with --auto, a run in auto mode. With --resumes, one peer or
// all of them restart from their checkpoints.
// --sites is auto mode with 8 to 40 peers in 2 to 5 sites. --large is auto mode with 65 to 256
// peers, 2 to 5 kills, about as many freezes and a partition; it ignores the other options.
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/hash.hpp"
#include "moshpit/ids.hpp"
#include "sim/swarm/memory.hpp"
#include "sim/training/training_trial.hpp"

namespace moshpit::sim {
namespace {

int check(std::uint64_t first, std::uint64_t count, const TrialChoice& choice) {
  std::function<void(const std::string&)> log;
  if (count == 1) log = [](const std::string& line) { fmt::print("{}\n", line); };
  std::map<std::string, std::size_t> failed_seeds;
  std::size_t compared = 0;
  std::size_t summed = 0;
  Hasher traces;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const TrialPlan plan = TrialPlan::draw(seed, choice);
    const TrainingTrialOutcome outcome = run_training_trial(plan, seed, log);
    compared += outcome.steps_compared;
    summed += outcome.steps_summed;
    traces.add(outcome.trace);
    std::set<std::string> checks;
    for (const Finding& finding : outcome.findings) {
      if (!checks.insert(finding.judge).second) continue;
      ++failed_seeds[finding.judge];
      fmt::print("training seed {}: {}: {} ({})\n", seed, finding.judge, finding.sentence,
                 plan.text());
      std::fflush(stdout);
    }
  }
  fmt::print(
      "{} seeds, replicas compared in {} steps, rounding errors summed in {}, trace {}, "
      "seeds with findings: {}\n",
      count, compared, summed, RoundId{traces.digest()}.brief(), failed_seeds);
  return failed_seeds.empty() && compared > 0 ? 0 : 1;
}

}  // namespace
}  // namespace moshpit::sim

int main(int argc, char** argv) {
  moshpit::sim::prefer_large_pages();
  std::vector<std::string> words(argv + 1, argv + argc);
  moshpit::sim::TrialChoice choice;
  choice.streams = std::erase(words, "--streaming") > 0;
  choice.has_sites = std::erase(words, "--sites") > 0;
  choice.is_large = std::erase(words, "--large") > 0;
  choice.is_auto = std::erase(words, "--auto") > 0 || choice.has_sites;
  choice.resumes = std::erase(words, "--resumes") > 0;
  if (words.size() == 3) choice.peers = std::max<std::size_t>(2, std::stoull(words[2]));
  if (words.size() == 2 || words.size() == 3) {
    return moshpit::sim::check(std::stoull(words[0]), std::stoull(words[1]), choice);
  }
  fmt::print(stderr,
             "Usage: check_training [--streaming | --auto | --sites | --large] [--resumes] "
             "FIRST_SEED COUNT [PEERS]\n");
  return 2;
}
