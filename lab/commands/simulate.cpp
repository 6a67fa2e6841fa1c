// moshpit simulate: experiments in which no byte leaves the machine.
#include <CLI/App.hpp>

#include "lab/commands/commands.hpp"

namespace moshpit {

void declare_simulate(CLI::App& program, int& exit_code) {
  CLI::App* simulate =
      program.add_subcommand("simulate", "Run the protocol in a simulated network");
  simulate->require_subcommand(1);
  simulate->footer(
      "Examples:\n"
      "  moshpit simulate advise --peers 1000 --vector 72000000\n"
      "  moshpit simulate averaging --table\n"
      "  moshpit simulate averaging --peers 512 --grid 10x10x10 --placement keys\n"
      "  moshpit simulate mixing --peers 1024 --groups 32\n"
      "  moshpit simulate swarm --peers 256 --grid 16x16\n"
      "  moshpit simulate reshape\n"
      "  moshpit simulate replay 7 --scenario test/scenarios/crash.toml");
  declare_simulate_advise(*simulate, exit_code);
  declare_simulate_averaging(*simulate, exit_code);
  declare_simulate_mixing(*simulate, exit_code);
  declare_simulate_swarm(*simulate, exit_code);
  declare_simulate_replay(*simulate, exit_code);
  declare_simulate_failpoints(*simulate, exit_code);
  declare_simulate_reshape(*simulate, exit_code);
}

}  // namespace moshpit
