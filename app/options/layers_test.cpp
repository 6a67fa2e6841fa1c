#include "app/options/layers.hpp"

#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

// Of a run whose grid says all, or else follows from what is expected.
TEST(Layers, AStrongerOneRulesOutWhatGoesWithoutIt) {
  CLI::App program;
  CLI::App* run = program.add_subcommand("run");
  CLI::Option* grid = run->add_option("--grid");
  run->add_option("--expect")->excludes(grid);
  std::string file;
  declare_layers(*run, file);
  const std::string settings = testing::TempDir() + "layers_test.toml";
  std::ofstream(settings) << "grid = 8\nexpect = 4\n";
  using Words = std::vector<std::string>;

  const Words neither{"run", settings};
  EXPECT_EQ(Layers().arguments(program, neither),
            (Words{"run", settings, "--expect=4", "--grid=8"}));
  const Words grid_given{"run", settings, "--grid=2"};
  EXPECT_EQ(Layers().arguments(program, grid_given), grid_given);
  ASSERT_EQ(setenv("MOSHPIT_EXPECT", "6", 1), 0);
  Layers layers;
  EXPECT_EQ(layers.arguments(program, neither), (Words{"run", settings, "--expect=6"}));
  EXPECT_EQ(layers.source("expect"), "MOSHPIT_EXPECT");
  EXPECT_EQ(layers.source("grid"), "default");
  EXPECT_EQ(layers.source("config"), "command line") << "also without --config before it";
  EXPECT_EQ(Layers().arguments(program, grid_given), grid_given)
      << "the variable is ruled out, too";
  ASSERT_EQ(unsetenv("MOSHPIT_EXPECT"), 0);
}

}  // namespace
}  // namespace moshpit
