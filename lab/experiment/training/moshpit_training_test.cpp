#include "lab/experiment/training/moshpit_training.hpp"

#include <gtest/gtest.h>

#include "lab/experiment/training/test_training.hpp"

namespace moshpit {
namespace {

// Enough for the product to measure the lines by: of what is shorter it learns nothing.
constexpr std::size_t elements = 50'000;

TEST(MoshpitTraining, ComesTogetherAndNobodyWaitsForTheSlowest) {
  TrainingPlan plan = only_averaging(8);
  plan.period = 8;
  TestTraining test(9, plan, elements);
  test.scatter();
  const double spread = test.spread();
  MoshpitTraining training(test.world, square_for(test.world.size()));
  training.run();
  EXPECT_LT(test.spread(), spread / 100);
  EXPECT_GT(training.tally().rounds_averaged, training.tally().rounds * 2 / 3);
  const TrainingCurve curve = std::move(test.world).finish();
  // 768 steps by devices that make 18 in a second together; lock-step would take 86 s.
  EXPECT_LT(curve.points.back().seconds, 55);
}

TEST(MoshpitTraining, ChargesTheVectorOfResNet) {
  // A vector takes 1 s on a line, so a round of 3 takes 1.3 s. Some peers meet nobody.
  TrainingPlan plan = only_averaging(8);
  plan.period = 8;
  TestTraining test(9, plan, elements);
  MoshpitTraining training(test.world, square_for(test.world.size()));
  training.run();
  const double mean = training.tally().seconds / static_cast<double>(training.tally().steps);
  EXPECT_GT(mean, 1.2);
  EXPECT_LT(mean, 2.5);
}

// Of the small network that the quick experiment trains, in groups of three: 4/3 of a vector each
// way. A vector as long as ResNet-50's takes 2 % longer than that.
TEST(MoshpitTraining, ASmallVectorTakesAsLongAsTheOneItStandsFor) {
  constexpr std::size_t of_hidden_layer = 6'634;
  TestTraining test(9, only_averaging(1), of_hidden_layer);
  for (Device& device : test.cluster.devices) device.samples_per_second = 1;
  test.cluster.round_delay = Duration{0};
  MoshpitTraining training(test.world, square_for(test.world.size()));
  training.run();
  const double mean = training.tally().seconds / static_cast<double>(training.tally().steps);
  EXPECT_NEAR(mean, 4.0 / 3, 0.05);
}

// Of the two-block ResNet, where headers are more than a third of a frame.
TEST(MoshpitTraining, ASmallInt4VectorTakesAsLongAsTheOneItStandsFor) {
  TestTraining test(16, only_averaging(2), 13'728);
  for (Device& device : test.cluster.devices) device.samples_per_second = 1;
  test.cluster.round_delay = Duration{0};
  MoshpitTraining training = MoshpitTraining::in_int4(test.world);
  training.run();
  const double mean = training.tally().seconds / static_cast<double>(training.tally().steps);
  EXPECT_NEAR(mean, 2.0 * 15 / 16 * 4.25 / 32, 0.05);
}

TEST(MoshpitTraining, AutoModeAveragesInOneGroup) {
  TestTraining test(18, only_averaging(2), 4096);
  MoshpitTraining training = MoshpitTraining::in_auto_mode(test.world);
  training.run();
  EXPECT_EQ(training.tally().rounds_failed, 0u);
  EXPECT_GT(training.tally().members, 17 * training.tally().rounds_averaged);
}

TEST(MoshpitTraining, LocalStepsWaitForAnAveragingStepUnlessTheyOverlap) {
  double took[2];
  for (const bool overlapped : {false, true}) {
    TrainingPlan plan = only_averaging(6);
    plan.period = 2;
    TestTraining test(9, plan, elements);
    for (Device& device : test.cluster.devices) device.samples_per_second = 1;
    MoshpitTraining(test.world, square_for(test.world.size()), overlapped).run();
    took[overlapped ? 1 : 0] = std::move(test.world).finish().points.back().seconds;
  }
  // 64 steps of 1 s each, and 32 averages of 1.4 s and more. The overlap hides one step of each.
  EXPECT_NEAR(took[0] - took[1], 32, 4);
  EXPECT_GT(took[0], 64 + 32 * 1.3);
  EXPECT_LT(took[0], 64 + 32 * 2.0);
}

TEST(MoshpitTraining, TheSameSeedGivesTheSameRun) {
  std::vector<float> ends[2];
  for (auto& end : ends) {
    TrainingPlan plan;
    plan.batch = 2;
    plan.period = 4;
    plan.passes = 4;
    plan.evaluations = 2;
    TestTraining test(4, plan, elements);
    MoshpitTraining(test.world, square_for(test.world.size())).run();
    end = test.world.parameters(3);
  }
  EXPECT_EQ(ends[0], ends[1]);
}

TEST(MoshpitTraining, ItsGridHasAPlaceForEach) {
  EXPECT_EQ(square_for(16).text(), "4x4");
  EXPECT_EQ(square_for(64).text(), "8x8");
  EXPECT_EQ(square_for(81).text(), "9x9");
  EXPECT_EQ(square_for(65).text(), "9x9");
  EXPECT_EQ(smallest_groups_for(16).text(), "2x2x2x2");
  EXPECT_EQ(smallest_groups_for(81).text(), "3x3x3x3");
  EXPECT_EQ(smallest_groups_for(125).text(), "5x5x5");
  EXPECT_EQ(smallest_groups_for(9).text(), "3x3");
  EXPECT_EQ(smallest_groups_for(65).text(), "9x9");
}

}  // namespace
}  // namespace moshpit
