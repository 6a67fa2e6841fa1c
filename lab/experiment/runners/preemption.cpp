#include "lab/experiment/runners/preemption.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "app/training/learners.hpp"
#include "lab/commands/picture_file.hpp"
#include "lab/experiment/line_chart.hpp"
#include "lab/experiment/runners/preemption_store.hpp"

namespace moshpit {
namespace {

// Eight unequal machines of two cores together, a fourth of the fastest's speed the slowest, on
// lines of 16 to 96 Mb/s up and twice that down, as homes and small offices have them.
const std::array<Machine, 8> machines{{{0.40, 8, "12M/24M"},
                                       {0.35, 8, "10M/20M"},
                                       {0.30, 8, "8M/16M"},
                                       {0.25, 4, "6M/12M"},
                                       {0.25, 4, "5M/10M"},
                                       {0.20, 4, "4M/8M"},
                                       {0.15, 2, "3M/6M"},
                                       {0.10, 2, "2M/4M"}}};
constexpr std::uint32_t whole_batch = 8;  // of the one process; accumulated, as the others' are
// The loss still falls fast after them, and both runs take less than 20 and 60 minutes.
constexpr std::uint64_t quick_steps = 400;
constexpr std::uint64_t full_steps = 1200;
// Points of a curve: the mean of so many steps is one.
constexpr std::size_t drawn_points = 60;

std::vector<Machine> devices(std::uint32_t peers) {
  std::vector<Machine> all;
  for (std::uint32_t i = 0; i < peers; ++i) all.push_back(machines[i % machines.size()]);
  return all;
}

// One process alone with the batch and the steps that the others came to.
PreemptionPlan alone(const PreemptionPlan& plan, const TrainingTally::Counts& counts) {
  PreemptionPlan one = plan;
  one.devices = {{1, whole_batch, ""}};
  one.kill_every = 0;
  one.target_batch = counts.samples / static_cast<double>(counts.steps);
  one.steps = counts.steps;
  return one;
}

Curve curve(const std::string& name, const PreemptionOutcome& outcome, bool by_time) {
  const auto& points = outcome.curve;
  const std::size_t bin = (points.size() + drawn_points - 1) / drawn_points;
  Curve drawn{name, {}};
  for (std::size_t i = 0; i < points.size(); i += bin) {
    const std::size_t end = std::min(points.size(), i + bin);
    double loss = 0;
    for (std::size_t k = i; k < end; ++k) loss += points[k].loss / static_cast<double>(end - i);
    const TrainingTally::Point& last = points[end - 1];
    drawn.points.emplace_back(by_time ? last.seconds / 60 : last.samples, loss);
  }
  return drawn;
}

std::string picture(const PreemptionOutcome& swarm, const PreemptionOutcome& one) {
  LineChart chart;
  chart.title = "Training loss";
  for (const bool by_time : {false, true}) {
    Panel panel;
    panel.x_title = by_time ? "minutes" : "samples";
    panel.y_title = "loss (nats)";
    panel.curves = {curve("one process", one, by_time), curve("preempted peers", swarm, by_time)};
    chart.panels.push_back(std::move(panel));
  }
  return svg(chart);
}

std::string row(const char* name, const PreemptionOutcome& outcome) {
  const auto& counts = outcome.counts;
  return fmt::format("{:<22} {:>7.4f} {:>7} {:>9.0f} {:>9.1f} {:>6} {:>7} {:>8.1f}\n", name,
                     outcome.loss(), counts.steps, counts.samples,
                     counts.samples / static_cast<double>(counts.steps), outcome.kills,
                     outcome.rejoins, outcome.seconds / 60);
}

std::string table(const PreemptionOutcome& swarm, const PreemptionOutcome& one) {
  const auto& counts = swarm.counts;
  const auto [least, most] = std::ranges::minmax(swarm.losses);
  return fmt::format(
      "{:<22} {:>7} {:>7} {:>9} {:>9} {:>6} {:>7} {:>8}\n"
      "{}{}\n"
      "Held-out loss: {:+.2f} % relative to one process. The {} peers that finished range from "
      "{:.4f} to {:.4f}.\n"
      "{} rounds averaged, and {} of them lost a peer midway; a peer found no group {} times, and "
      "a round failed {} times.\n"
      "{} processes exited unexpectedly and were restarted.\n"
      "Optimizer steps used {:.0f} samples; the peers reported computing {:.0f}.",
      "", "loss", "steps", "samples", "batch", "kills", "rejoins", "minutes",
      row("one process", one), row("preempted peers", swarm), 100 * (swarm.loss() / one.loss() - 1),
      swarm.losses.size(), least, most, counts.averaged, counts.taken_over, counts.alone,
      counts.failed, swarm.failures, counts.samples, counts.computed);
}

nlohmann::json report(const PreemptionExperiment& options, const PreemptionOutcome& swarm,
                      const PreemptionOutcome& one) {
  const auto& counts = swarm.counts;
  return {{"event", "report"},
          {"model", options.plan.settings.model},
          {"peers", options.peers},
          {"quick", options.quick},
          {"runs_kept", (swarm.was_kept ? 1 : 0) + (one.was_kept ? 1 : 0)},
          {"loss_one_process", one.loss()},
          {"loss_swarm", swarm.loss()},
          {"difference", swarm.loss() / one.loss() - 1},
          {"finished", swarm.losses.size()},
          {"kills", swarm.kills},
          {"founder_killed", swarm.founder_killed},
          {"rejoins", swarm.rejoins},
          {"failures", swarm.failures},
          {"steps", counts.steps},
          {"samples", counts.samples},
          {"samples_one_process", one.counts.samples},
          {"steps_one_process", one.counts.steps},
          {"rounds_averaged", counts.averaged},
          {"rounds_taken_over", counts.taken_over},
          {"rounds_alone", counts.alone},
          {"rounds_failed", counts.failed},
          {"minutes", (swarm.seconds + one.seconds) / 60},
          {"minutes_swarm", swarm.seconds / 60},
          {"minutes_one_process", one.seconds / 60}};
}

// The one process that all are compared with has one processor, too.
void give_each_one_thread() { setenv("OMP_NUM_THREADS", "1", 0); }

Result<PreemptionOutcome> find_or_run(const PreemptionPlan& plan, PreemptionStore& store,
                                      const Output& output, const Interrupt& interrupt) {
  if (auto found = store.find(plan)) {
    output.say("  using the cached result; pass another --results folder to run it again");
    found->was_kept = true;
    return *std::move(found);
  }
  auto outcome = PreemptionRun(plan, output, interrupt).run();
  if (outcome && !interrupt.requested()) store.add(plan, *outcome);
  return outcome;
}

}  // namespace

int run_preemption_experiment(PreemptionExperiment options, const Output& output,
                              const Interrupt& interrupt) {
  PreemptionPlan& plan = options.plan;
  // What is kept belongs to the program that trains.
  if (needs_torch(plan.settings) && !has_torch()) return output.fail(become_torch_program());
  if (const auto good = check_picture_file(options.plot); !good) return output.fail(good.error());
  auto store = PreemptionStore::open(options.results, plan);
  if (!store) return output.fail(store.error());
  give_each_one_thread();
  plan.devices = devices(options.peers);
  if (plan.steps == 0) plan.steps = options.quick ? quick_steps : full_steps;
  output.say(fmt::format("{} peer processes, with one kill every {:.0f} s on average:",
                         options.peers, plan.kill_every));
  auto swarm = find_or_run(plan, *store, output, interrupt);
  if (interrupt.requested()) return Interrupt::exit_code;
  if (!swarm) return output.fail(swarm.error());
  const PreemptionPlan one_plan = alone(plan, swarm->counts);
  output.say("one process:");
  auto one = find_or_run(one_plan, *store, output, interrupt);
  if (interrupt.requested()) return Interrupt::exit_code;
  if (!one) return output.fail(one.error());
  output.say("\n" + table(*swarm, *one));
  output.event(report(options, *swarm, *one));
  if (!options.plot.empty()) {
    const auto drawn = write_picture(options.plot, picture(*swarm, *one));
    if (!drawn) return output.fail(drawn.error());
  }
  return 0;
}

}  // namespace moshpit
