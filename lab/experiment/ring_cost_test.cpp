#include "lab/experiment/ring_cost.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(RingCost, EveryByteButAnNthPassesEveryLineTwice) {
  EXPECT_NEAR(ring_seconds(4, 1e6, 1e6, 0), 1.5, 1e-9);
  EXPECT_EQ(ring_seconds(1, 1e6, 1e6, 0.1), 0);
}

TEST(RingCost, LatenciesAreHiddenWhileTheOtherPartsTravel) {
  EXPECT_NEAR(ring_seconds(4, 1e6, 1e6, 0.23), 1.5, 1e-9);  // a phase takes .25 s
  EXPECT_NEAR(ring_seconds(4, 1e6, 1e6, 1), 6 * 1.015625, 1e-9);
}

}  // namespace
}  // namespace moshpit
