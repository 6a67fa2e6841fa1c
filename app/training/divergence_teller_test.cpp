#include "app/training/divergence_teller.hpp"

#include <gtest/gtest.h>
#include <string>

namespace moshpit {
namespace {

TEST(DivergenceTeller, WarnsOnceOfALastingRiseAndReportsALargeOneOnce) {
  const TrainingOptions options;
  const Output output(false);
  DivergenceTeller teller("peer", options, output);
  const auto rises_in = [&teller](int batches, double loss) {
    int rises = 0;
    for (int i = 0; i < batches; ++i) rises += teller.loss_has_risen(loss) ? 1 : 0;
    return rises;
  };
  testing::internal::CaptureStdout();
  EXPECT_EQ(rises_in(500, 1), 0);
  EXPECT_EQ(rises_in(3000, 2.3), 0);
  EXPECT_EQ(rises_in(500, 100), 1);
  EXPECT_EQ(testing::internal::GetCapturedStdout(),
            "Warning: Training may be diverging: the loss rose from 1 to 2.3 and stays high.\n");
}

}  // namespace
}  // namespace moshpit
