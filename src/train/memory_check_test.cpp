#include "train/memory_check.hpp"

#include <gtest/gtest.h>
#include <optional>
#include <string>

#include "wire/plan_check.hpp"

namespace moshpit {
namespace {

constexpr std::uint64_t large_model = 70'000'000'000;

RunPlan large_plan(TrainingMode mode, std::uint32_t fragments) {
  RunPlan plan;
  plan.mode = mode;
  plan.changes = mode == TrainingMode::outer ? large_model : 0;
  plan.elements = (mode == TrainingMode::outer ? 2 : 3) * large_model;
  plan.period = 100;
  plan.fragments = fragments;
  return plan;
}

std::string message_of(const std::optional<Error>& problem) {
  return problem ? problem->message() : "";
}

TEST(LargeModels, SeventyBillionParametersNeedEnoughFragments) {
  EXPECT_EQ(message_of(problem_with(large_plan(TrainingMode::outer, 17))), "");
  EXPECT_EQ(message_of(problem_with(large_plan(TrainingMode::moshpit_sgd, 25))), "");
  EXPECT_TRUE(message_of(problem_with(large_plan(TrainingMode::outer, 16)))
                  .ends_with("at least 17 fragments."));
}

TEST(LargeModels, AMachineThatIsTooSmallIsToldTheFigures) {
  const RunPlan plan = large_plan(TrainingMode::outer, 20);
  EXPECT_FALSE(check_memory(plan, large_model, 1'000'000'000'000));
  const std::string message = message_of(check_memory(plan, large_model, 64'000'000'000));
  EXPECT_NE(message.find("588.0 GB of main memory, but this machine has 64.0 GB"),
            std::string::npos);
  EXPECT_GT(machine_memory(), 0U);
}

// script/size measures 9 to 10 bytes a parameter at this size.
TEST(LargeModels, AutoModeAsksForAboutWhatItUses) {
  constexpr std::uint64_t parameters = 124'000'000;
  RunPlan plan;
  plan.mode = TrainingMode::automatic;
  plan.elements = plan.changes = parameters;
  plan.fragments = 8;
  EXPECT_TRUE(check_memory(plan, parameters, 8 * parameters));
  EXPECT_FALSE(check_memory(plan, parameters, 9 * parameters));
}

}  // namespace
}  // namespace moshpit
