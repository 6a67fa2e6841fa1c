// Trains the letter model on a simulated fleet or in one process, for the worth of many machines.
#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <iostream>
#include <iterator>

#include "sim/swarm/memory.hpp"
#include "sim/training/fleet_benchmark.hpp"

namespace moshpit::sim {
namespace {

void train_alone(const LetterTask& task) {
  LetterModel model(task, Random(task.seed).fork());
  for (std::uint64_t step = 0; step < task.steps; ++step) model.step(step);
  fmt::print("loss {:.4f}\n", model.validation_loss());
}

int measure(int argc, char** argv) {
  LetterTask task;
  FleetRow row{.peers = 1, .has_moments = true};
  unsigned life = 0;
  CLI::App app(
      "Trains on the text of standard input, with steps of 0.2 s, links of 100 Mbit/s and 50 ms, "
      "and the traffic of 25M parameters.");
  app.option_defaults()->always_capture_default();
  app.add_option("--peers", row.peers, "1: one process")->check(CLI::Range(1, 4096));
  app.add_option("--life", life, "Mean seconds until a peer is replaced; 0: never");
  app.add_option("--seed", task.seed);
  app.add_option("--steps", task.steps)->check(CLI::PositiveNumber);
  app.add_option("--batch", task.batch)->check(CLI::PositiveNumber);
  app.add_option("--lr", task.lr)->check(CLI::PositiveNumber);
  CLI11_PARSE(app, argc, argv);
  row.life = std::chrono::seconds(life);
  const auto text = symbols_of(std::string(std::istreambuf_iterator<char>(std::cin), {}));
  if (text.size() < LetterTask::least_symbols) {
    fmt::print(stderr, "The text is too short. Pipe in {} letters or more.\n",
               LetterTask::least_symbols);
    return 2;
  }
  task.text = text;
  if (row.peers == 1) {
    train_alone(task);
    return 0;
  }
  const TrainedFleet fleet = train_fleet(row, task);
  fmt::print("loss {:.4f} after {:.1f} s, period {:.2f} s\n", fleet.loss, seconds(fleet.took),
             fleet.period);
  return 0;
}

}  // namespace
}  // namespace moshpit::sim

int main(int argc, char** argv) {
  moshpit::sim::prefer_large_pages();
  return moshpit::sim::measure(argc, argv);
}
