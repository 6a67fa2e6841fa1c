// moshpit simulate mixing: how much a round in random groups contracts the error, and what theory
// says.
#include "lab/experiment/mixing.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>

#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "lab/commands/commands.hpp"
#include "lab/experiment/theory.hpp"
#include "lab/simulate/progress_bar.hpp"
#include "lab/simulate/whole_number.hpp"

namespace moshpit {
namespace {

struct MixingOptions {
  MixingPlan plan;
  bool json = false;
};

struct Measurement {
  double mean = 0;
  double standard_error = 0;
};

// Nothing if interrupted.
std::optional<Measurement> measure(const MixingPlan& plan, const Interrupt& interrupt) {
  ProgressBar bar("mixing", plan.trials);
  MixingTrials trials(plan);
  double sum = 0;
  double sum_of_squares = 0;
  for (std::uint32_t trial = 0; trial < plan.trials; ++trial) {
    if (interrupt.requested()) return std::nullopt;
    const double factor = trials.contraction();
    sum += factor;
    sum_of_squares += factor * factor;
    bar.advance();
  }
  const double mean = sum / plan.trials;
  const double variance = std::max(0.0, sum_of_squares / plan.trials - mean * mean);
  return Measurement{mean, std::sqrt(variance / plan.trials)};
}

void print(const Output& output, const MixingPlan& plan, const Measurement& measured) {
  const double exact = mixing_factor(plan.peers, plan.groups);
  output.event({{"event", "mixing"},
                {"peers", plan.peers},
                {"groups", plan.groups},
                {"trials", plan.trials},
                {"seed", plan.seed},
                {"factor_measured", measured.mean},
                {"factor_standard_error", measured.standard_error},
                {"factor_exact", exact}});
  output.say(fmt::format("{} peers, randomly split into {} groups in each of {} trials\n",
                         plan.peers, plan.groups, plan.trials));
  output.say("mean squared error after one round, relative to before:");
  output.say(
      fmt::format("  measured  {:.6g} \u00b1 {:.2g}", measured.mean, measured.standard_error));
  output.say(fmt::format("  exact     {:.6g} = (r-1)/(N-1)", exact));
  if (exact > 0) {
    output.say(fmt::format("  difference {:+.2f} %", 100 * (measured.mean / exact - 1)));
  }
}

int simulate_mixing(const MixingOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  if (const auto good = check(options.plan); !good) return output.fail(good.error());
  const auto measured = measure(options.plan, interrupt);
  if (!measured) return Interrupt::exit_code;
  print(output, options.plan, *measured);
  return 0;
}

}  // namespace

void declare_simulate_mixing(CLI::App& simulate, int& exit_code) {
  auto options = std::make_shared<MixingOptions>();
  MixingPlan& plan = options->plan;
  CLI::App* command = simulate.add_subcommand(
      "mixing",
      "Measure how much one round in random groups reduces the error, and compare with theory");
  command->add_option("--peers", plan.peers, "Number of peers (N)")
      ->check(whole_number())
      ->capture_default_str();
  command
      ->add_option("--groups", plan.groups,
                   "Number of groups (r); their sizes differ by at most one")
      ->check(whole_number())
      ->capture_default_str();
  command->add_option("--trials", plan.trials, "Number of random splits")
      ->check(whole_number())
      ->capture_default_str();
  command->add_option("--seed", plan.seed, "Random seed")
      ->check(whole_number())
      ->capture_default_str();
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Examples:\n"
      "  moshpit simulate mixing --peers 1024 --groups 32\n"
      "  moshpit simulate mixing --peers 1000 --groups 500 --json");
  command->callback([options, &exit_code] { exit_code = simulate_mixing(*options); });
}

}  // namespace moshpit
