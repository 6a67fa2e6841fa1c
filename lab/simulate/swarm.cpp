// moshpit simulate swarm: the whole protocol that ships, links, directory, matchmaking and
// all-reduce, from joining on, in the simulated world and under its judges.
#include <chrono>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "app/system/output.hpp"
#include "lab/commands/commands.hpp"
#include "lab/simulate/shape.hpp"
#include "lab/simulate/swarm_progress.hpp"
#include "lab/simulate/threads.hpp"
#include "sim/swarm/memory.hpp"
#include "sim/swarm/scenario.hpp"

namespace moshpit {
namespace {

using Clock = std::chrono::steady_clock;

struct SimulateSwarmOptions {
  SwarmShape shape;
  std::uint64_t seed = 1;
  std::uint64_t seeds = 1;
  std::size_t threads = 0;
  bool json = false;
};

// What the runs of all seeds come to.
struct Summary {
  std::vector<double> error_per_round;  // the mean over the seeds
  double virtual_seconds = 0;
  double wall_seconds = 0;
  double grouped = 0;
  double least_grouped = 1;  // of any peer with any seed
  double bytes_per_peer = 0;
  double events = 0;
  std::size_t losses = 0;  // rounds of a peer in which a member was lost
  nlohmann::json findings = nlohmann::json::array();
};

nlohmann::json as_json(const Summary& summary) {
  return {{"rounds", summary.error_per_round.size() - 1},
          {"error_per_round", summary.error_per_round},
          {"virtual_seconds", summary.virtual_seconds},
          {"wall_seconds", summary.wall_seconds},
          {"grouped", summary.grouped},
          {"least_grouped", summary.least_grouped},
          {"bytes_per_peer", summary.bytes_per_peer},
          {"losses", summary.losses},
          {"events_per_second", summary.events / summary.wall_seconds},
          {"findings", summary.findings}};
}

class SimulateSwarm {
 public:
  SimulateSwarm(const sim::Scenario& scenario, const SimulateSwarmOptions& options,
                const Output& output)
      : scenario_(scenario), options_(options), output_(output) {}

  // Returns the program's exit code.
  int run() {
    output_.say(fmt::format("{} peers on grid {}, a vector of {} elements, {} step{}",
                            scenario_.peers, scenario_.grid.text(), scenario_.elements,
                            scenario_.steps, scenario_.steps == 1 ? "" : "s"));
    for (std::uint64_t i = 0; i < options_.seeds; ++i) run_seed(options_.seed + i);
    report();
    return total_.findings.empty() ? 0 : 1;
  }

 private:
  void run_seed(std::uint64_t seed) {
    const auto began = Clock::now();
    SimulateSwarmProgress progress(scenario_, title_of(seed));
    const auto outcome = sim::run_scenario(
        scenario_, seed, {{}, [&](const sim::ScenarioProgress& at) { progress.draw(at); }, {}},
        nullptr, options_.threads > 0 ? options_.threads : threads_for(scenario_.peers));
    progress.clear();
    Summary own;
    own.wall_seconds = std::chrono::duration<double>(Clock::now() - began).count();
    own.virtual_seconds = outcome.virtual_seconds;
    own.grouped = outcome.grouped;
    own.least_grouped = outcome.least_grouped;
    own.bytes_per_peer = outcome.bytes_per_peer;
    own.events = static_cast<double>(outcome.events);
    own.losses = outcome.judged.rounds_with_loss;
    for (const sim::RoundRow& row : outcome.rounds) {
      own.error_per_round.push_back(row.mean_squared_error);
    }
    for (const sim::Finding& finding : outcome.findings) {
      own.findings.push_back(
          {{"seed", seed}, {"judge", finding.judge}, {"sentence", finding.sentence}});
    }
    tell(seed, own, outcome);
    add(own);
  }

  std::string title_of(std::uint64_t seed) const {
    if (options_.seeds == 1) return "";
    return fmt::format("seed {} of {} ", seed - options_.seed + 1, options_.seeds);
  }

  void tell(std::uint64_t seed, const Summary& own, const sim::ScenarioOutcome& outcome) const {
    for (std::size_t t = 0; t < outcome.rounds.size(); ++t) {
      output_.event(round_event(seed, t, outcome.rounds[t]));
      if (options_.seeds == 1) say_round(t, outcome.rounds[t]);
    }
    nlohmann::json line = as_json(own);
    line.update(
        {{"event", "seed"}, {"seed", seed}, {"trace", fmt::format("{:016x}", outcome.trace)}});
    output_.event(line);
    output_.say(fmt::format(
        "seed {}: {:.1f} s simulated in {:.1f} s, {:.0f} events/s, {:.1f} % of rounds found a "
        "group, {} lost a peer, MSE {:.3g}, {:.0f} bytes per peer, {} findings, trace {:016x}",
        seed, own.virtual_seconds, own.wall_seconds, own.events / own.wall_seconds,
        100 * own.grouped, own.losses, own.error_per_round.back(), own.bytes_per_peer,
        own.findings.size(), outcome.trace));
    for (const auto& finding : own.findings) {
      output_.say(fmt::format("  {}: {}", finding.at("judge").get<std::string>(),
                              finding.at("sentence").get<std::string>()));
    }
    if (!own.findings.empty()) {
      output_.say("  replay: " + replay_command(options_.shape, seed));
    }
  }

  static nlohmann::json round_event(std::uint64_t seed, std::size_t round,
                                    const sim::RoundRow& row) {
    return {{"event", "round"},
            {"seed", seed},
            {"round", round},
            {"peers", row.peers},
            {"in_full_groups", row.in_full},
            {"alone", row.alone},
            {"lost_one", row.lost_one},
            {"error", row.mean_squared_error},
            {"max_error", row.max_error},
            {"longest_matching", seconds(row.longest_matching)},
            {"longest_reducing", seconds(row.longest_reducing)}};
  }

  void say_round(std::size_t round, const sim::RoundRow& row) const {
    if (round == 0) {
      output_.say(fmt::format("initial  MSE {:.6g}", row.mean_squared_error));
      return;
    }
    output_.say(fmt::format(
        "round {:2} MSE {:.6g}, max error {:.3g}; {} of {} peers in full groups, {} without a "
        "group, {} lost a peer; longest matchmaking {:.3f} s, longest all-reduce {:.3f} s",
        round, row.mean_squared_error, row.max_error, row.in_full, row.peers, row.alone,
        row.lost_one, seconds(row.longest_matching), seconds(row.longest_reducing)));
  }

  void add(const Summary& own) {
    const auto seeds = static_cast<double>(options_.seeds);
    // Seeds with faults may have fewer rounds than others.
    const std::size_t rounds = std::max(seeds_with_round_.size(), own.error_per_round.size());
    total_.error_per_round.resize(rounds, 0.0);
    seeds_with_round_.resize(rounds, 0.0);
    for (std::size_t t = 0; t < own.error_per_round.size(); ++t) {
      double& mean = total_.error_per_round[t];
      mean += (own.error_per_round[t] - mean) / ++seeds_with_round_[t];
    }
    total_.virtual_seconds += own.virtual_seconds;
    total_.grouped += own.grouped / seeds;
    total_.least_grouped = std::min(total_.least_grouped, own.least_grouped);
    total_.bytes_per_peer += own.bytes_per_peer / seeds;
    total_.wall_seconds += own.wall_seconds;
    total_.events += own.events;
    total_.losses += own.losses;
    for (const auto& finding : own.findings) total_.findings.push_back(finding);
  }

  void report() const {
    nlohmann::json line = as_json(total_);
    line.update({{"event", "report"},
                 {"peers", scenario_.peers},
                 {"grid", scenario_.grid.text()},
                 {"vector", scenario_.elements},
                 {"seeds", options_.seeds}});
    output_.event(line);
    if (scenario_.outbound_only > 0) {
      output_.say(fmt::format("every peer found a group in at least {:.1f} % of its rounds",
                              100 * total_.least_grouped));
    }
    if (options_.seeds == 1) return;
    output_.say(
        fmt::format("{} seeds: {} findings, {:.1f} % of rounds found a group, {} lost a peer, "
                    "{:.0f} bytes per peer, {:.1f} s simulated in {:.1f} s, {:.0f} events/s",
                    options_.seeds, total_.findings.size(), 100 * total_.grouped, total_.losses,
                    total_.bytes_per_peer, total_.virtual_seconds, total_.wall_seconds,
                    total_.events / total_.wall_seconds));
  }

  const sim::Scenario& scenario_;
  const SimulateSwarmOptions& options_;
  const Output& output_;
  Summary total_;
  std::vector<double> seeds_with_round_;
};

int simulate_swarm(const SimulateSwarmOptions& options) {
  const Output output(options.json);
  const auto scenario = scenario_of(options.shape);
  if (!scenario) return output.fail(scenario.error());
  sim::prefer_large_pages();
  return SimulateSwarm(*scenario, options, output).run();
}

void declare_options(CLI::App& command, SimulateSwarmOptions& options) {
  declare_shape(command, options.shape);
  command.add_option("--seed", options.seed, "First random seed")->capture_default_str();
  command.add_option("--seeds", options.seeds, "Number of consecutive seeds to run")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000'000));
  command
      .add_option(
          "--threads", options.threads,
          "Threads for simulations without faults; results do not depend on it (0: automatic)")
      ->capture_default_str()
      ->check(CLI::Range(0, 64));
  command.add_flag("--json", options.json, "Print one JSON object per line");
}

}  // namespace

void declare_simulate_swarm(CLI::App& simulate, int& exit_code) {
  auto options = std::make_shared<SimulateSwarmOptions>();
  CLI::App* command =
      simulate.add_subcommand("swarm", "Simulate the full protocol and check its guarantees");
  declare_options(*command, *options);
  command->footer(
      "MSE is the mean squared error from the mean of the initial values.\n"
      "A finding is a guarantee that a checker saw violated. Exits with code 1 if there is one.\n"
      "Examples:\n"
      "  moshpit simulate swarm --peers 1024 --grid 32x32\n"
      "  moshpit simulate swarm --peers 64 --grid 4x4x4 --seeds 20 --json\n"
      "  moshpit simulate swarm --peers 64 --grid 8x8 --steps 10 --outbound-only 51\n"
      "  moshpit simulate swarm --scenario test/scenarios/storm.toml --seeds 100");
  command->callback([options, &exit_code] { exit_code = simulate_swarm(*options); });
}

}  // namespace moshpit
