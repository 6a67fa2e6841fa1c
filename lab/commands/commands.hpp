// The subcommands of moshpit-lab. Each function declares its subcommand and what runs when it is
// chosen.
#pragma once

#include <CLI/CLI.hpp>

namespace moshpit {

// `exit_code` is set by the subcommand that ran. Both arguments outlive the parsing.
void declare_bench(CLI::App& program, int& exit_code);
void declare_experiment(CLI::App& program, int& exit_code);
void declare_simulate(CLI::App& program, int& exit_code);

// Subcommands of `simulate`; it declares them.
void declare_simulate_advise(CLI::App& simulate, int& exit_code);
void declare_simulate_averaging(CLI::App& simulate, int& exit_code);
void declare_simulate_mixing(CLI::App& simulate, int& exit_code);
void declare_simulate_swarm(CLI::App& simulate, int& exit_code);
void declare_simulate_replay(CLI::App& simulate, int& exit_code);
void declare_simulate_failpoints(CLI::App& simulate, int& exit_code);
void declare_simulate_reshape(CLI::App& simulate, int& exit_code);

}  // namespace moshpit
