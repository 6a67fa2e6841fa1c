#include "app/options/plan_options.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <fmt/format.h>

#include "app/options/aliases.hpp"
#include "app/options/codec_option.hpp"
#include "app/options/mode_option.hpp"
#include "app/options/number_range.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {
namespace {

constexpr std::array merge_names{"auto", "add", "replace"};

std::string merge_of(const RunPlan& plan) {
  return merge_names.at(static_cast<std::size_t>(plan.merge));
}

template <auto field>
std::string number_of(const RunPlan& plan) {
  return fmt::format("{}", plan.*field);
}

template <auto field>
std::string word_of(const RunPlan& plan) {
  return std::string(name_of(plan.*field));
}

template <auto field>
void copy_of(const RunPlan& from, RunPlan& to) {
  to.*field = from.*field;
}

template <auto field>
PlanOption changeable(const char* name, const std::vector<TrainingMode>& modes) {
  if constexpr (std::is_same_v<decltype(field), Codec RunPlan::*>) {
    return {name, modes, word_of<field>, copy_of<field>};
  } else {
    return {name, modes, number_of<field>, copy_of<field>};
  }
}

std::string period_seconds_of(const RunPlan& plan) {
  return fmt::format("{}", seconds(plan.period_time));
}

CLI::Validator factor_or_zero() {
  const auto complaint = [](const std::string& text) {
    double number = 0;
    const bool fits =
        CLI::detail::lexical_cast(text, number) && (number == 0 || (number > 1 && number <= 1e30));
    return fits ? std::string()
                : fmt::format("'{}' is neither 0 nor a number above 1, up to 1e30", text);
  };
  return CLI::Validator(complaint, "0, or above 1");
}

}  // namespace

bool PlanOption::counts_in(TrainingMode mode) const {
  return std::ranges::find(modes, mode) != modes.end();
}

const std::vector<PlanOption>& plan_options() {
  using enum TrainingMode;
  static const std::vector<TrainingMode> any{moshpit_sgd, collective, outer, automatic};
  static const std::vector<TrainingMode> periodic{moshpit_sgd, outer};
  static const std::vector<PlanOption> all{
      {"mode", any, word_of<&RunPlan::mode>},
      changeable<&RunPlan::rounds>("rounds", any),
      {"seed", any, number_of<&RunPlan::seed>},
      changeable<&RunPlan::codec>("codec", {moshpit_sgd, collective, outer}),
      changeable<&RunPlan::overlap>("overlap", any),
      changeable<&RunPlan::period>("period", periodic),
      {"period-seconds", periodic, period_seconds_of, copy_of<&RunPlan::period_time>},
      changeable<&RunPlan::fragments>("fragments", periodic),
      {"merge", periodic, merge_of, copy_of<&RunPlan::merge>},
      changeable<&RunPlan::slow_momentum>("slow-momentum", {moshpit_sgd}),
      changeable<&RunPlan::target_batch>("target-batch", {collective}),
      changeable<&RunPlan::state_every>("state-every", {collective, outer, automatic}),
      changeable<&RunPlan::state_codec>("state-codec", {collective, outer, automatic}),
      changeable<&RunPlan::outer_rate>("outer-rate", {outer}),
      changeable<&RunPlan::outer_momentum>("outer-momentum", {outer}),
      changeable<&RunPlan::outlier_factor>("outlier-factor", any),
  };
  return all;
}

void declare_plan_options(CLI::App& command, PlanOptions& options) {
  declare_mode(command, options.mode, /*has_auto=*/true);
  command
      .add_option("--rounds", options.rounds,
                  "Rounds of group averaging per averaging step. With fewer peers than the grid "
                  "has places, the mean is approximate, and more rounds improve it (default: one "
                  "per grid dimension)")
      ->check(CLI::Range(1u, rounds_limit));
  command.add_option("--period", options.period, "Local steps between averaging steps")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  command
      .add_option("--period-seconds", options.period_seconds,
                  "Seconds between averaging steps. It replaces --period, so slow peers make fewer "
                  "local steps instead of delaying the others")
      ->check(number_from(0.0, 1e6));
  command
      .add_option("--overlap", options.overlap,
                  "Keep training for up to N local steps while averaging runs; 0 waits for it. In "
                  "collective mode, N counts micro-batches (default in moshpit-sgd and with "
                  "--fragments: up to a quarter of --period, or unlimited with --period-seconds; "
                  "in auto mode 100; otherwise 0)")
      ->check(CLI::Range(0, 1'000'000));
  command
      .add_option("--fragments", options.fragments,
                  "moshpit-sgd, outer: cut the model into N fragments, and average the next one "
                  "every --period / N local steps while training continues (Streaming DiLoCo)")
      ->capture_default_str()
      ->check(CLI::Range(1u, fragments_limit));
  command
      .add_option_function<std::string>(
          "--merge",
          [&options](const std::string& name) {
            options.merge =
                static_cast<MergeRule>(std::ranges::find(merge_names, name) - merge_names.begin());
          },
          "moshpit-sgd, outer: add the local steps made during averaging to the average, or "
          "replace them with it. auto replaces only with --fragments")
      ->default_str("auto")
      ->check(CLI::IsMember(std::vector<std::string>(merge_names.begin(), merge_names.end())));
  command
      .add_option("--slow-momentum", options.slow_momentum,
                  "moshpit-sgd: SlowMo momentum, which recovers some of the accuracy that long "
                  "periods cost. With 0.5, halve --lr")
      ->capture_default_str()
      ->check(number_from(0.0, 0.999));
  command
      .add_option("--target-batch", options.target_batch,
                  "collective: global batch size, in samples over all peers")
      ->capture_default_str()
      ->check(positive_number());
  command
      .add_option(
          "--state-every", options.state_every,
          "collective, outer, auto: every N averaging steps (with fragments: periods), average "
          "the buffers, "
          "and the parameters and optimizer state if they differ")
      ->capture_default_str()
      ->check(CLI::Range(2, 1'000'000));
  declare_state_codec(command, options.state_codec);
  command
      .add_option(spellings("outer-rate"), options.outer_rate,
                  "outer: learning rate of the outer optimizer")
      ->capture_default_str()
      ->check(positive_number());
  command
      .add_option("--outer-momentum", options.outer_momentum,
                  "outer: Nesterov momentum of the outer optimizer. DiLoCo uses 0.9 with Adam and "
                  "--period 500")
      ->capture_default_str()
      ->check(number_from(0.0, 0.999));
  command
      .add_option("--seed", options.seed, "Random seed for the initial weights and the data order")
      ->capture_default_str();
  declare_codec(command, options.codec);
  command
      .add_option("--outlier-factor", options.outlier_factor,
                  "Leave out an update whose norm is this many times the other peers' and the "
                  "run's recent ones. 0 turns the check off")
      ->capture_default_str()
      ->check(factor_or_zero());
}

RunPlan with_options(RunPlan plan, const PlanOptions& options) {
  plan.mode = options.mode;
  plan.rounds = options.rounds;
  plan.state_codec = options.state_codec;
  plan.target_batch = options.target_batch;
  plan.state_every = options.state_every;
  plan.outlier_factor = options.outlier_factor;
  plan.seed = options.seed;
  if (plan.mode != TrainingMode::automatic) {
    plan.codec = options.codec;
    plan.period = options.period;
    plan.period_time = std::chrono::milliseconds(std::llround(1000 * options.period_seconds));
    plan.fragments = options.fragments;
    plan.merge = options.merge;
    plan.slow_momentum = options.slow_momentum;
    plan.outer_rate = options.outer_rate;
    plan.outer_momentum = options.outer_momentum;
  }
  plan.overlap = options.overlap.value_or(usual_overlap(plan));
  return plan;
}

RunPlan with_given_options(RunPlan plan, PlanOptions options, const CLI::App& command) {
  options.mode = plan.mode;
  const RunPlan asked = with_options(plan, options);
  const bool follows_period = !options.overlap && plan.overlap == usual_overlap(plan);
  for (const PlanOption& one : plan_options()) {
    const bool is_given = command.count("--" + one.name) > 0;
    if (is_given && one.copy != nullptr && one.counts_in(plan.mode)) one.copy(asked, plan);
  }
  if (follows_period) plan.overlap = usual_overlap(plan);
  return plan;
}

std::string difference(const RunPlan& run, const PlanOptions& own, const CLI::App& command) {
  const RunPlan asked = with_options(run, own);
  std::vector<std::string> differences;
  for (const PlanOption& one : plan_options()) {
    const bool matters = command.count("--" + one.name) > 0 && one.counts_in(run.mode);
    const std::string theirs = one.text_in(run);
    const std::string mine = one.text_in(asked);
    if (!matters || theirs == mine) continue;
    differences.push_back(
        fmt::format("{} is {} and not {}", preferred_name(one.name), theirs, mine));
  }
  return fmt::format("{}", fmt::join(differences, ", "));
}

}  // namespace moshpit
