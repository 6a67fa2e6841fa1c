#include "app/options/idle_options.hpp"

#include <CLI/App.hpp>
#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "app/commands/run.hpp"

namespace moshpit {
namespace {

std::vector<std::string> idle(const std::string& words) {
  CLI::App command;
  RunOptions options;
  declare_run_options(command, options);
  command.parse(words);
  return idle_options(options);
}

TEST(IdleOptions, ThoseOfAnotherWayToTrain) {
  EXPECT_EQ(
      idle("--target-batch 4096 --period 8"),
      std::vector<std::string>{"--target-batch is ignored: it applies only to --mode collective."});
  EXPECT_EQ(idle("--mode collective --target-batch 4096 --period 8"),
            std::vector<std::string>{
                "--period is ignored: it applies only to --mode moshpit-sgd or outer."});
  EXPECT_TRUE(idle("--mode outer --period 8 --outer-rate 0.5 --rate 0.1").empty());
  EXPECT_EQ(idle("--outer-rate 0.5"),
            std::vector<std::string>{"--outer-lr is ignored: it applies only to --mode outer."});
}

TEST(IdleOptions, ThoseOfAnotherModelOrOptimizer) {
  EXPECT_EQ(idle("--model resnet18 --hidden 512 --augment no"),
            std::vector<std::string>{"--hidden is ignored: it does not apply to resnet18."});
  EXPECT_EQ(idle("--augment no --hidden 512"),
            std::vector<std::string>{"--augment is ignored: it does not apply to mlp."});
  EXPECT_EQ(idle("--model albert-tiny --optimizer adam --momentum .5 --sequence 64"),
            std::vector<std::string>{"--momentum is ignored: it does not apply to adam."});
}

TEST(IdleOptions, ThoseOfAPlanThatIsMade) {
  EXPECT_EQ(idle("--resume folder --grid 4x4 --steps 100 --augment no --outer-lr 0.1"),
            std::vector<std::string>{
                "--grid is ignored: a resumed run keeps the checkpoint's settings."});
}

}  // namespace
}  // namespace moshpit
