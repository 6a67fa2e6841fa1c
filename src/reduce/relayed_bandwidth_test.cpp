#include <gtest/gtest.h>

#include "reduce/measured_bandwidth.hpp"

namespace moshpit {
namespace {

TEST(RelayedBandwidth, FallsAtOnceAndAtMostDoublesInARound) {
  const PeakRate unknown(Time{});
  MeasuredBandwidth bandwidth;
  bandwidth.learn_relayed(8e6, unknown);
  EXPECT_EQ(bandwidth.bytes_per_second(), 8e6);
  bandwidth.learn_relayed(1e6, unknown);
  EXPECT_EQ(bandwidth.bytes_per_second(), 1e6);
  bandwidth.learn_relayed(50e6, unknown);
  EXPECT_EQ(bandwidth.bytes_per_second(), 2e6);
  bandwidth.learn_relayed(0, unknown);
  EXPECT_DOUBLE_EQ(bandwidth.bytes_per_second(), 2.04e6);
}

}  // namespace
}  // namespace moshpit
