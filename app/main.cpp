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
      "moshpit trains one model on many machines that are slow, unequal and bound to disappear.\n"
      "No machine matters more than another.");
  program.footer(
      "Examples:\n"
      "  moshpit demo                      eight processes train together; two are killed, one "
      "joins\n"
      "  moshpit run --data fashion-mnist  start a run; prints the command that joins it\n"
      "  moshpit join INVITE               take part in it, from any machine that reaches this "
      "one\n"
      "  moshpit status INVITE             who takes part and how far they are\n"
      "  moshpit watch INVITE              the same as it goes, in a browser\n"
      "  moshpit simulate averaging        how fast peers come to the mean, and who else would");
  program.name("moshpit");
  moshpit::Layers layers;
  int exit_code = 0;
  moshpit::declare_demo(program, exit_code);
  moshpit::declare_run(program, exit_code);
  moshpit::declare_join(program, exit_code);
  moshpit::declare_status(program, exit_code);
  moshpit::declare_watch(program, exit_code);
  moshpit::declare_id(program, exit_code);
  moshpit::declare_config(program, layers, exit_code);
  moshpit::declare_lab_commands(program);
  return moshpit::run_program(program, layers, std::move(given), exit_code);
}
