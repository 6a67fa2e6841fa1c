// moshpit: trains one model on many machines that are slow, unequal and bound to disappear.
#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "app/commands/commands.hpp"
#include "app/commands/lab.hpp"
#include "app/commands/program.hpp"
#include "app/options/layers.hpp"

int main(int argc, char** argv) {
  std::vector<std::string> given(argv + 1, argv + argc);
  if (moshpit::is_lab_command(given)) return moshpit::hand_over_to_lab(std::move(given));
  CLI::App program(
      "moshpit trains one model on many unequal, unreliable machines, without a coordinator.");
  program.footer(
      "Examples:\n"
      "  python -m moshpit launch -- COMMAND run a PyTorch script as one machine of a run\n"
      "  moshpit demo                        train with 8 processes; 2 are killed, 1 joins\n"
      "  moshpit run --data ./fashion-mnist  start a run and print its invite\n"
      "  moshpit join INVITE                 join that run from another terminal or machine\n"
      "  moshpit invite new HOST:PORT        make an invite first, to start all machines alike\n"
      "  moshpit status INVITE               list the peers and their progress\n"
      "  moshpit watch INVITE                follow the run in a browser\n"
      "  moshpit doctor INVITE               find out why this machine cannot connect\n"
      "  python -m moshpit check-gpu         try this machine's GPU with PyTorch\n"
      "Run 'moshpit COMMAND --help' for the options of a command.");
  program.name("moshpit");
  moshpit::Layers layers;
  int exit_code = 0;
  moshpit::declare_demo(program, exit_code);
  moshpit::declare_run(program, exit_code);
  moshpit::declare_join(program, exit_code);
  moshpit::declare_invite(program, exit_code);
  moshpit::declare_helper(program, exit_code);
  moshpit::declare_orders(program, exit_code);
  moshpit::declare_status(program, exit_code);
  moshpit::declare_watch(program, exit_code);
  moshpit::declare_doctor(program, exit_code);
  moshpit::declare_export(program, exit_code);
  moshpit::declare_id(program, exit_code);
  moshpit::declare_config(program, layers, exit_code);
  moshpit::declare_lab_commands(program);
  return moshpit::run_program(program, layers, std::move(given), exit_code);
}
