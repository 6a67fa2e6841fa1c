#include "app/training/losses.hpp"

#include <cmath>
#include <gtest/gtest.h>
#include <limits>

namespace moshpit {
namespace {

TEST(Losses, AreToldOfAStepAndOfTheLatestBatches) {
  Losses losses;
  losses.add(4);
  losses.add(2);
  EXPECT_EQ(losses.mean(), 3);
  EXPECT_EQ(losses.recent(), 3);
  losses.begin_step();
  EXPECT_EQ(losses.mean(), 0);
  losses.add(6);
  EXPECT_EQ(losses.batches(), 1u);
  EXPECT_EQ(losses.mean(), 6);
  EXPECT_EQ(losses.recent(), 4);
}

TEST(Losses, ABadBatchNowAndThenIsNoDivergence) {
  Losses losses;
  EXPECT_EQ(losses.smoothed(), std::nullopt);
  for (int i = 1; i <= 200; ++i) {
    losses.add(i % 5 == 0 ? std::numeric_limits<double>::quiet_NaN() : 2);
    ASSERT_FALSE(losses.diverge()) << i;
  }
  EXPECT_EQ(losses.smoothed(), 2.0);
}

// What was averaged meanwhile may have brought the parameters back.
TEST(Losses, DivergeUntilNoneOfTheLatestWasSpoilt) {
  Losses losses;
  losses.add(1);
  for (int i = 0; i < 8; ++i) losses.add(std::numeric_limits<double>::quiet_NaN());
  EXPECT_TRUE(std::isnan(losses.recent()));
  for (int i = 0; i < 49; ++i) losses.add(2);
  EXPECT_TRUE(losses.diverge());
  EXPECT_EQ(losses.recent(), 2);
  losses.add(2);
  EXPECT_FALSE(losses.diverge());
}

}  // namespace
}  // namespace moshpit
