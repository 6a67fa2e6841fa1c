#include "app/commands/run.hpp"

#include <CLI/App.hpp>
#include <gtest/gtest.h>
#include <string>

#include "app/training/mlp_learner.hpp"

namespace moshpit {
namespace {

RunPlan plan_of(const std::string& words) {
  CLI::App command;
  RunOptions options;
  declare_run_options(command, options);
  command.parse(words);
  const Examples two{.shape = {1, 1, 1}, .images = {0, 255}, .labels = {0, 1}};
  MlpLearner learner({.classes = 2, .train = two, .test = two}, RunSettings(), Part());
  return training_plan(options, Grid(), learner);
}

TEST(Run, AQuickDeviceTrainsOnWhileOthersAverage) {
  EXPECT_EQ(plan_of("--period 8").overlap, 2u);
  EXPECT_EQ(plan_of("--period 30 --mode outer --fragments 6").overlap, 5u);
  EXPECT_EQ(plan_of("--merge replace").merge, MergeRule::replace);
  EXPECT_GE(plan_of("--period-seconds 10").overlap, 1'000'000u);
  EXPECT_EQ(plan_of("--period-seconds 10 --overlap 3").overlap, 3u);
  EXPECT_EQ(plan_of("--period-seconds 10 --mode outer").overlap, 0u);
}

TEST(Run, PutsTheOutlierFactorIntoThePlan) {
  EXPECT_EQ(plan_of("--period 8").outlier_factor, RunPlan().outlier_factor);
  EXPECT_EQ(plan_of("--outlier-factor 0").outlier_factor, 0);
  EXPECT_EQ(plan_of("--outlier-factor 5").outlier_factor, 5);
}

TEST(Run, BeginsOnAGridForThoseWhomItWaitsFor) {
  const auto grid_of = [](const std::string& words) {
    CLI::App command;
    RunOptions options;
    declare_run_options(command, options);
    command.parse(words);
    return first_grid(options).value().text();
  };
  EXPECT_EQ(grid_of("--period 8"), "8");
  EXPECT_EQ(grid_of("--wait-for 3"), "3");
  EXPECT_EQ(grid_of("--wait-for 3 --expect 5"), "5");
  EXPECT_EQ(grid_of("--wait-for 3 --grid 4x4"), "4x4");
}

// It goes back to that.
TEST(Run, IsTheSameForWhomeverItWaitsFor) {
  const auto asked = [](const std::string& words) {
    CLI::App command;
    RunOptions options;
    declare_run_options(command, options);
    command.parse(words);
    return run_asked_for(command);
  };
  EXPECT_EQ(asked("--period 8 --wait-for 2"), asked("--period 8"));
  EXPECT_NE(asked("--period 9"), asked("--period 8"));
}

}  // namespace
}  // namespace moshpit
