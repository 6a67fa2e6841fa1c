// moshpit bench: how fast the parts of moshpit are on this machine.

#include "lab/bench/all_reduce.hpp"
#include "lab/bench/catch_up.hpp"
#include "lab/bench/codec.hpp"
#include "lab/bench/endure.hpp"
#include "lab/bench/kill.hpp"
#include "lab/bench/match.hpp"
#include "lab/bench/training.hpp"
#include "lab/commands/commands.hpp"

namespace moshpit {

void declare_bench(CLI::App& program, int& exit_code) {
  CLI::App* command = program.add_subcommand("bench", "Measure moshpit's speed on this machine");
  command->require_subcommand(1);
  declare_bench_match(*command, exit_code);
  declare_bench_match_member(*command, exit_code);
  declare_bench_kill(*command, exit_code);
  declare_bench_kill_member(*command, exit_code);
  declare_bench_catch_up(*command, exit_code);
  declare_bench_catch_up_member(*command, exit_code);
  declare_bench_endure(*command, exit_code);
  declare_bench_endure_member(*command, exit_code);
  declare_bench_codec(*command, exit_code);
  declare_bench_training(*command, exit_code);
  declare_bench_all_reduce(*command, exit_code);
  declare_bench_all_reduce_member(*command, exit_code);
  declare_bench_floor_member(*command, exit_code);
  command->footer(
      "Examples:\n"
      "  moshpit bench all-reduce --peers 4 --bytes 64M\n"
      "  moshpit bench match --peers 4 --rounds 50");
}

}  // namespace moshpit
