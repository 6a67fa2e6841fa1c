// The subcommands of the program, one file each. Each function declares its subcommand and what
// runs when it is chosen.
#pragma once

#include <CLI/CLI.hpp>

namespace moshpit {

// `exit_code` is set by the subcommand that ran. Both outlive the parsing.
void declare_run(CLI::App& program, int& exit_code);
void declare_join(CLI::App& program, int& exit_code);
void declare_invite(CLI::App& program, int& exit_code);
void declare_orders(CLI::App& program, int& exit_code);  // members, remove, pause, ...
void declare_helper(CLI::App& program, int& exit_code);
void declare_demo(CLI::App& program, int& exit_code);
void declare_status(CLI::App& program, int& exit_code);
void declare_watch(CLI::App& program, int& exit_code);
void declare_doctor(CLI::App& program, int& exit_code);
void declare_export(CLI::App& program, int& exit_code);
void declare_id(CLI::App& program, int& exit_code);

}  // namespace moshpit
