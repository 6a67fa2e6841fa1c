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
      std::vector<std::string>{"--target-batch does nothing here: it is for --mode collective."});
  EXPECT_EQ(idle("--mode collective --target-batch 4096 --period 8"),
            std::vector<std::string>{
                "--period does nothing here: it is for --mode moshpit-sgd or outer."});
  EXPECT_TRUE(idle("--mode outer --period 8 --outer-rate 0.5 --rate 0.1").empty());
}

TEST(IdleOptions, ThoseOfAnotherModelOrOptimizer) {
  EXPECT_EQ(idle("--model resnet18 --hidden 512 --augment no"),
            std::vector<std::string>{"--hidden does nothing with resnet18."});
  EXPECT_EQ(idle("--augment no --hidden 512"),
            std::vector<std::string>{"--augment does nothing with mlp."});
  EXPECT_EQ(idle("--model albert-tiny --optimizer adam --momentum .5 --sequence 64"),
            std::vector<std::string>{"--momentum does nothing with adam."});
}

TEST(IdleOptions, ThoseOfAPlanThatIsMade) {
  EXPECT_EQ(idle("--resume folder --grid 4x4 --steps 100 --augment no"),
            std::vector<std::string>{"--grid does nothing here: the run goes on with its plan."});
}

}  // namespace
}  // namespace moshpit
