// moshpit demo: processes on this machine that train together, while some are killed and one joins.
#include "app/demo/demo.hpp"

#include <fmt/format.h>
#include <memory>

#include "app/commands/commands.hpp"
#include "app/options/codec_option.hpp"
#include "app/options/number_range.hpp"

namespace moshpit {
namespace {

int run_demo(const DemoOptions& options) {
  const Output output(options.json);
  const Interrupt interrupt;
  const auto grid = Grid::parse(options.grid);
  if (!grid) return output.fail(grid.error());
  if (options.check_averaging && options.peers > grid->places()) {
    return output.fail(
        Error(ErrorCode::invalid_argument,
              fmt::format("The grid {} is too small for {} peers to reach their mean in one "
                          "averaging step. Use a larger one, such as --grid 8x8.",
                          options.grid, options.peers)));
  }
  Demo demo(options, output, interrupt);
  return demo.run();
}

}  // namespace

void declare_demo(CLI::App& program, int& exit_code) {
  auto options = std::make_shared<DemoOptions>();
  CLI::App* command = program.add_subcommand(
      "demo", "Train with local processes, while two are killed and one joins");
  command->add_option("--peers", options->peers, "Number of peer processes")
      ->capture_default_str()
      ->check(CLI::Range(1, 64));
  command
      ->add_option("--steps", options->steps,
                   "Length of the run, in optimizer steps summed over all peers (unlike in "
                   "'moshpit run', which counts them per peer)")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000'000));
  command->add_option("--period", options->period, "Local steps between averaging steps")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  command->add_option("--data", options->data,
                      "Folder of MNIST (IDX) files, gzipped or not; nothing is downloaded "
                      "(default: synthetic digits)");
  command
      ->add_option("--kill-after", options->kill_after,
                   "Kill one peer after this fraction of the run, and the first peer after twice "
                   "that; 0 kills none")
      ->capture_default_str()
      ->check(number_from(0.0, 0.5));
  declare_codec(*command, options->codec);
  command
      ->add_option("--grid", options->grid,
                   "Layout of the averaging groups: 3x3 is 2 rounds in groups of 3, for 9 peers")
      ->capture_default_str();
  command->add_flag(
      "--check-averaging", options->check_averaging,
      "Instead of training, average random vectors once and compare with their true mean");
  command
      ->add_flag("--unequal-weights", options->unequal_weights,
                 "With --check-averaging: peer i has weight 1 + i")
      ->group("");
  command->add_flag("--json", options->json, "Print one JSON object per line");
  command->footer(
      "Examples:\n"
      "  moshpit demo --data ./fashion-mnist\n"
      "  moshpit demo --peers 1 --kill-after 0   single-process baseline\n"
      "  moshpit demo --check-averaging --peers 9 --grid 3x3");
  command->callback([options, &exit_code] { exit_code = run_demo(*options); });
}

}  // namespace moshpit
