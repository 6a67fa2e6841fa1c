#include "app/training/outage.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Seconds until it is final, where data have been read for so long.
int waits_after(std::chrono::seconds there) {
  const Outage::Time began{};
  Outage outage(began);
  EXPECT_EQ(outage.note(true, began + there), 0s);
  int seconds = 0;
  while (!outage.is_final() && seconds < 100) {
    outage.note(false, began + there + std::chrono::seconds(seconds++));
  }
  return seconds - 1;
}

TEST(Outage, IsWaitedForAsLongAsDataWereThereWithinLimits) {
  EXPECT_EQ(waits_after(0s), 5);
  EXPECT_EQ(waits_after(12s), 12);
  EXPECT_EQ(waits_after(1h), 30);
}

TEST(Outage, OneDamagedPictureCostsNoTime) {
  const Outage::Time now{};
  Outage outage(now);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(outage.note(false, now + 10s * i), 0s);
    EXPECT_TRUE(outage.lasts());
    EXPECT_EQ(outage.note(true, now + 10s * i + 9s), 0s);
    EXPECT_FALSE(outage.lasts());
  }
  outage.note(false, now);
  EXPECT_EQ(outage.note(false, now), 1s);
  EXPECT_FALSE(outage.is_final());
}

}  // namespace
}  // namespace moshpit
