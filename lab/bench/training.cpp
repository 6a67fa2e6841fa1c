#include "lab/bench/training.hpp"

#include <algorithm>
#include <ctime>
#include <fmt/format.h>
#include <future>
#include <memory>
#include <nlohmann/json.hpp>
#include <vector>

#include "app/options/mode_option.hpp"
#include "app/system/interrupt.hpp"
#include "app/system/output.hpp"
#include "lab/bench/known_sequence.hpp"
#include "lab/bench/match_log.hpp"
#include "lab/commands/commands.hpp"
#include "moshpit/moshpit.hpp"

namespace moshpit {
namespace {

struct BenchTrainingOptions {
  std::uint64_t parameters = 16u << 20;
  std::uint32_t steps = 9;
  TrainingMode mode = TrainingMode::moshpit_sgd;
  bool json = false;
};

// The first steps touch memory for the first time, which is then used again.
constexpr std::uint32_t steps_to_warm_up = 3;

// Of this thread: it does not count while the thread waits, or the rounds have the processor.
template <class Work>
double processor_seconds_of(Work work) {
  const auto now = [] {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return static_cast<double>(time.tv_sec) + 1e-9 * static_cast<double>(time.tv_nsec);
  };
  const double began = now();
  work();
  return now() - began;
}

// As large as a model with Adam. It learns nothing: each batch leaves other numbers everywhere.
class NoiseModel {
 public:
  explicit NoiseModel(std::size_t parameters) : state_(3 * parameters), gradients_(parameters) {}

  TrainedModel trained() {
    TrainedModel model;
    model.parameters = std::span(state_).first(gradients_.size());
    model.gradients = gradients_;
    model.optimizer_state = std::span(state_).subspan(gradients_.size());
    model.optimizer_step = [] {};
    return model;
  }

  void make_batch(std::uint64_t peer) {
    KnownSequence(peer, ++draws_).copy_to(state_);
    KnownSequence(peer, ++draws_).copy_to(gradients_);
  }

  // The floor: what is averaged goes out of the model, and its mean comes back.
  double seconds_to_copy_twice(std::size_t elements) {
    std::vector<float> copy(elements);
    return processor_seconds_of([&] {
      std::copy_n(state_.begin(), elements, copy.begin());
      std::ranges::copy(copy, state_.begin());
    });
  }

 private:
  std::vector<float> state_;
  std::vector<float> gradients_;
  std::uint64_t draws_ = 0;
};

RunPlan plan_with_steps_beside_batches(NoiseModel& model, const BenchTrainingOptions& options) {
  RunPlan plan = plan_for(model.trained(), options.mode);
  plan.grid = Grid::create(2, 1).value();
  plan.model = "bench-training";
  plan.period = plan.overlap = 1;
  if (options.mode == TrainingMode::collective) plan.target_batch = 2;
  plan.steps = steps_to_warm_up + options.steps + 2;  // the last one is not begun, nor one settled
  return plan;
}

// What each averaging step with the other peer took, the shortest first.
Result<std::vector<double>> stand_still(Peer& peer, NoiseModel& model, const Interrupt& interrupt) {
  auto trainer = Trainer::begin(peer, model.trained());
  if (!trainer) return trainer.error();
  std::vector<double> steps;
  double step = 0;
  while (!trainer->finished() && !interrupt.requested()) {
    model.make_batch(peer.started_the_run() ? 0 : 1);
    std::vector<StepReport> applied;
    step += processor_seconds_of([&] { applied = trainer->after_batch(1); });
    if (applied.empty()) continue;
    const bool met = applied.front().rounds.front().outcome == RoundOutcome::averaged;
    if (met && applied.front().step > steps_to_warm_up) steps.push_back(step);
    step = 0;
  }
  std::ranges::sort(steps);
  return steps;
}

void tell_standstill(const BenchTrainingOptions& options, const std::vector<double>& steps,
                     double floor, const Output& output) {
  const double median = quantile(steps, 0.5);
  output.say(fmt::format(
      "{:<12} each averaging step blocks training for {:.3f} s (median of {}, range {:.3f} to "
      "{:.3f} s), {:.1f} x the copy baseline",
      name_of(options.mode), median, steps.size(), steps.front(), steps.back(), median / floor));
  output.event({{"event", "report"},
                {"mode", name_of(options.mode)},
                {"parameters", options.parameters},
                {"steps", steps.size()},
                {"median_seconds", median},
                {"least_seconds", steps.front()},
                {"most_seconds", steps.back()},
                {"ratio_to_floor", median / floor}});
}

int bench_training(const BenchTrainingOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  NoiseModel model(options.parameters);
  NoiseModel other_model(options.parameters);
  const RunPlan plan = plan_with_steps_beside_batches(model, options);
  const double floor = model.seconds_to_copy_twice(plan.changes > 0 ? plan.changes : plan.elements);
  auto peer = Peer::start_run(plan, {});
  if (!peer) return output.fail(peer.error());
  auto other = Peer::join_run(peer->invite(), plan.model, plan.elements, {});
  if (!other) return output.fail(other.error());
  output.say(fmt::format("2 peers train {} parameters with Adam-sized optimizer state",
                         options.parameters));
  auto theirs =
      std::async(std::launch::async, [&] { return stand_still(*other, other_model, interrupt); });
  const auto steps = stand_still(*peer, model, interrupt);
  if (const auto too = theirs.get(); !too) return output.fail(too.error());
  if (interrupt.requested()) return Interrupt::exit_code;
  if (!steps) return output.fail(steps.error());
  if (steps->empty()) {
    return output.fail(Error(ErrorCode::unreachable,
                             "The two peers did not average in any measured step. Raise --steps."));
  }
  tell_standstill(options, *steps, floor, output);
  return 0;
}

}  // namespace

void declare_bench_training(CLI::App& bench, int& exit_code) {
  auto options = std::make_shared<BenchTrainingOptions>();
  CLI::App* command = bench.add_subcommand(
      "training", "Measure how long an averaging step blocks the training thread");
  command
      ->add_option("--parameters", options->parameters,
                   "Number of model parameters (default: 16M = 2^24, which needs 3 GB of memory)")
      ->transform(CLI::AsSizeValue(false))
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1} << 28));
  command->add_option("--steps", options->steps, "Number of averaging steps to measure")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  declare_mode(*command, options->mode);
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Reports the training thread's CPU time in Trainer::after_batch(), excluding the optimizer\n"
      "step. The baseline copies the averaged values out of the model and back.\n"
      "Examples:\n"
      "  moshpit bench training\n"
      "  moshpit bench training --parameters 4M --mode collective --json");
  command->callback([options, &exit_code] { exit_code = bench_training(*options); });
}

}  // namespace moshpit
