// moshpit-lab: benchmarks, simulations and experiments. `moshpit` hands these commands over to it.
#include <CLI/CLI.hpp>

#include "app/commands/program.hpp"
#include "app/options/layers.hpp"
#include "lab/commands/commands.hpp"

int main(int argc, char** argv) {
  CLI::App program("moshpit-lab runs moshpit's benchmarks, simulations and experiments.",
                   "moshpit-lab");
  program.footer(
      "The moshpit program accepts the same commands, for example 'moshpit bench codec'.");
  moshpit::Layers layers;
  int exit_code = 0;
  moshpit::declare_bench(program, exit_code);
  moshpit::declare_experiment(program, exit_code);
  moshpit::declare_simulate(program, exit_code);
  return moshpit::run_program(program, layers, {argv + 1, argv + argc}, exit_code);
}
