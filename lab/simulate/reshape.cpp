// moshpit simulate reshape: a swarm grows and shrinks, and its grid follows. How many rounds it
// takes until all hold the mean, beside what the best grid of that size would take.
#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <numeric>
#include <optional>
#include <vector>

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "lab/commands/commands.hpp"
#include "lab/experiment/advice.hpp"
#include "lab/simulate/progress_bar.hpp"
#include "lab/simulate/restarts.hpp"
#include "lab/simulate/side_by_side.hpp"
#include "lab/simulate/threads.hpp"
#include "sim/swarm/changing_swarm.hpp"
#include "sim/swarm/memory.hpp"

namespace moshpit {
namespace {

struct ReshapeOptions {
  std::size_t from = 16;
  std::size_t to = 64;
  std::size_t by = 16;
  sim::ChangingSwarmPlan plan;
  std::uint64_t seed = 1;
  std::uint64_t seeds = 1;
  std::uint32_t restarts = 100;  // of the experiments that it is compared with
  double allowance = 2;          // rounds
  bool json = false;
};

// Up and down again.
std::vector<std::size_t> sizes_of(const ReshapeOptions& options) {
  std::vector<std::size_t> sizes;
  for (std::size_t size = options.from; size <= options.to; size += options.by) {
    sizes.push_back(size);
  }
  for (std::size_t i = sizes.size(); i-- > 1;) sizes.push_back(sizes[i - 1]);
  return sizes;
}

struct Best {
  Grid grid;
  double rounds = 0;
};

// The mean over the seeds at one change of size.
struct Row {
  std::size_t peers = 0;
  std::map<std::string, std::size_t> grids;  // how many seeds were on each
  double rounds = 0;
  Best best;
};

class Reshape {
 public:
  Reshape(const ReshapeOptions& options, const Output& output)
      : options_(options), output_(output), plan_(options.plan) {
    plan_.sizes = sizes_of(options);
    at_a_time_ = swarms_at_a_time(options.to, options.seeds);
    plan_.threads = at_a_time_ > 1 ? 1 : threads_for(options.to);
    rows_.resize(plan_.sizes.size());
  }

  // Returns the program's exit code.
  int run() {
    if (const auto good = sim::check(plan_); !good) return output_.fail(good.error());
    if (!simulate_all() || !find_best()) return Interrupt::exit_code;
    for (const Row& row : rows_) tell(row);
    return conclude();
  }

 private:
  using Outcomes = std::vector<sim::SizeOutcome>;

  bool simulate_all() {
    ProgressBar bar("reshape", options_.seeds * plan_.sizes.size());
    const auto seeds =
        side_by_side<Outcomes>(options_.seeds, at_a_time_, interrupt_,
                               [&](std::size_t i) { return simulate(options_.seed + i, bar); });
    if (!seeds) return false;
    for (const Outcomes& outcomes : *seeds) {
      for (std::size_t i = 0; i < rows_.size(); ++i) add(rows_[i], outcomes[i]);
    }
    return true;
  }

  Outcomes simulate(std::uint64_t seed, ProgressBar& bar) const {
    return sim::run_changing_swarm(plan_, seed, [&](const sim::SizeOutcome& outcome) {
      tell(seed, outcome);
      bar.advance();
      return !interrupt_.requested();
    });
  }

  void tell(std::uint64_t seed, const sim::SizeOutcome& outcome) const {
    output_.event({{"event", "size"},
                   {"seed", seed},
                   {"peers", outcome.peers},
                   {"grid", outcome.grid.text()},
                   {"on_it", outcome.on_it},
                   {"rounds", outcome.rounds},
                   {"error", outcome.error}});
  }

  void add(Row& row, const sim::SizeOutcome& outcome) const {
    row.peers = outcome.peers;
    row.rounds += outcome.rounds / static_cast<double>(options_.seeds);
    ++row.grids[outcome.on_it == outcome.peers ? outcome.grid.text() : "several"];
  }

  // Sizes come twice, on the way up and on the way down.
  bool find_best() {
    std::map<std::size_t, Best> known;
    for (Row& row : rows_) {
      if (!known.contains(row.peers)) {
        const auto best = best_for(row.peers);
        if (!best) return false;
        known[row.peers] = *best;
      }
      row.best = known[row.peers];
    }
    return true;
  }

  // Of all grids, the one on which the keys of the product need the fewest rounds, if everybody
  // begins at a place of its own and nobody is ever late.
  std::optional<Best> best_for(std::size_t peers) {
    std::optional<Best> best;
    const auto grids = grids_for(peers, plan_.largest_group);
    ProgressBar bar(fmt::format("{} peers", peers), grids.size() * options_.restarts);
    for (const Grid& grid : grids) {
      AveragingPlan experiment;
      experiment.placement = Placement::keys;
      experiment.peers = peers;
      experiment.grid = grid;
      experiment.target = plan_.target;
      experiment.rounds_max = plan_.rounds_max;
      experiment.restarts = options_.restarts;
      const auto rounds = count_rounds(experiment, bar, interrupt_);
      if (!rounds) return std::nullopt;
      const double mean = std::accumulate(rounds->begin(), rounds->end(), 0.0) /
                          static_cast<double>(rounds->size());
      if (!best || mean < best->rounds) best = Best{grid, mean};
    }
    return best;
  }

  void tell(const Row& row) const {
    std::string grids;
    for (const auto& [grid, seeds] : row.grids) grids += (grids.empty() ? "" : ", ") + grid;
    const double behind = row.rounds - row.best.rounds;
    output_.event({{"event", "row"},
                   {"peers", row.peers},
                   {"grids", row.grids},
                   {"rounds", row.rounds},
                   {"best_grid", row.best.grid.text()},
                   {"best_rounds", row.best.rounds},
                   {"behind", behind}});
    output_.say(fmt::format(
        "{:5} peers  grid {:>10}  {:5.2f} rounds;  best grid {:>10}  {:5.2f} rounds;  {:+.2f}",
        row.peers, grids, row.rounds, row.best.grid.text(), row.best.rounds, behind));
  }

  int conclude() const {
    const auto behind = [](const Row& row) { return row.rounds - row.best.rounds; };
    const auto worst = std::ranges::max_element(rows_, {}, behind);
    const bool holds = behind(*worst) <= options_.allowance;
    output_.event({{"event", "report"},
                   {"seeds", options_.seeds},
                   {"restarts", options_.restarts},
                   {"worst_behind", behind(*worst)},
                   {"worst_at", worst->peers},
                   {"holds", holds}});
    output_.say(fmt::format("largest gap to the best grid: {:+.2f} rounds, at {} peers ({})",
                            behind(*worst), worst->peers,
                            holds ? "within --allowance" : "FAILED: exceeds --allowance"));
    return holds ? 0 : 1;
  }

  const ReshapeOptions& options_;
  const Output& output_;
  const Interrupt interrupt_;
  sim::ChangingSwarmPlan plan_;
  std::size_t at_a_time_ = 1;
  std::vector<Row> rows_;
};

int simulate_reshape(const ReshapeOptions& options) {
  const Output output(options.json);
  if (options.from > options.to) {
    return output.fail(Error(
        ErrorCode::invalid_argument,
        "--from must not exceed --to: the run grows from --from to --to peers and shrinks back."));
  }
  sim::prefer_large_pages();
  return Reshape(options, output).run();
}

void declare_sizes(CLI::App& command, ReshapeOptions& options) {
  const auto count = CLI::Range(2, 10'000);
  command.add_option("--from", options.from, "Number of peers at the start and the end")
      ->capture_default_str()
      ->check(count);
  command.add_option("--to", options.to, "Peak number of peers")
      ->capture_default_str()
      ->check(count);
  command.add_option("--by", options.by, "Number of peers that join or leave at a time")
      ->capture_default_str()
      ->check(CLI::Range(1, 10'000));
  command.add_option("--group", options.plan.largest_group, "Maximum group size")
      ->capture_default_str()
      ->check(CLI::Range(2u, following_group_limit));
  command
      .add_option("--adapt", options.plan.steps_to_adapt,
                  "Averaging steps after each size change, before measuring")
      ->capture_default_str()
      ->check(CLI::Range(0, 1000));
  command.add_flag("--kill", options.plan.killed,
                   "Kill departing peers instead of letting them leave gracefully");
}

}  // namespace

void declare_simulate_reshape(CLI::App& simulate, int& exit_code) {
  auto options = std::make_shared<ReshapeOptions>();
  CLI::App* command = simulate.add_subcommand(
      "reshape",
      "Grow and shrink a simulated run, and compare its automatic grid with the best fixed one");
  declare_sizes(*command, *options);
  command->add_option("--seed", options->seed, "First random seed")->capture_default_str();
  command
      ->add_option("--seeds", options->seeds,
                   "Number of seeds; they run in parallel on all CPU cores")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  command
      ->add_option("--restarts", options->restarts,
                   "Number of trials for each fixed grid in the comparison")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  command
      ->add_option("--allowance", options->allowance,
                   "Extra rounds allowed over the best fixed grid")
      ->capture_default_str();
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "After each size change the peers run --adapt steps. They then draw new values from N(0,1),\n"
      "and the rounds are counted until the mean squared error is 1e-6. Exits with code 1 if that\n"
      "takes over --allowance rounds more than on the best fixed grid.\n"
      "Examples:\n"
      "  moshpit simulate reshape\n"
      "  moshpit simulate reshape --to 256 --seeds 10   # several minutes per seed");
  command->callback([options, &exit_code] { exit_code = simulate_reshape(*options); });
}

}  // namespace moshpit
