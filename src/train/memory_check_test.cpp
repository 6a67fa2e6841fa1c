#include "train/memory_check.hpp"

#include <filesystem>
#include <fstream>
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

TEST(LargeModels, TheLimitOfAContainerOrAJobCounts) {
  const std::filesystem::path root = testing::TempDir() + "moshpit-memory-limits";
  const auto write = [&](const char* file, const char* text) {
    std::filesystem::create_directories((root / file).parent_path());
    std::ofstream(root / file) << text;
    return machine_memory(root);
  };
  std::filesystem::remove_all(root);
  EXPECT_EQ(write("proc/meminfo", "MemTotal: 100 kB\nSwapTotal: 1 kB\n"), 103'424U);
  EXPECT_EQ(write("proc/self/cgroup", "4:memory:/job\n0::/job/step\n"), 103'424U);
  EXPECT_EQ(write("sys/fs/cgroup/job/step/memory.max", "max\n"), 103'424U);
  EXPECT_EQ(write("sys/fs/cgroup/job/memory.max", "9000\n"), 10'024U);
  EXPECT_EQ(write("sys/fs/cgroup/memory.max", "8000\n"), 9'024U);
  EXPECT_EQ(write("sys/fs/cgroup/memory/job/memory.limit_in_bytes", "7000\n"), 8'024U);
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace moshpit
