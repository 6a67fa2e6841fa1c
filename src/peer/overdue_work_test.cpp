#include "peer/overdue_work.hpp"

#include <chrono>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Work has arrived every 2 s, in periods of 8 s, and the Trainer has been busy for 100 s.
class OverdueWorkTest : public testing::Test {
 protected:
  OverdueWorkTest() {
    for (int turn = 0; turn < 13; ++turn) work.arrived(use, now += 2s);
  }

  PeerHealth health_after(Duration wait) const {
    PeerHealth health;
    health.time_use = use;
    work.correct(health, now + wait);
    return health;
  }

  OverdueWork work{4};
  TimeUse use{{100}};
  Time now{};
};

TEST_F(OverdueWorkTest, CountsAsWaitingAfterThreePeriodsAlthoughTheTrainerIsSilent) {
  EXPECT_EQ(health_after(24s).work_overdue, std::nullopt);
  EXPECT_EQ(health_after(24s).time_use.goodput(), 1);
  EXPECT_EQ(health_after(300s).work_overdue, 300s);
  EXPECT_EQ(health_after(300s).time_use.text(), "25%; 75% went into waiting for averages");
}

TEST_F(OverdueWorkTest, APauseIsNeitherOverdueNorAPeriod) {
  work.excuse(use, now += 600s);
  EXPECT_EQ(health_after(20s).work_overdue, std::nullopt);
  work.arrived(use, now += 9s);
  EXPECT_EQ(work.longest_usual_wait(), 24s);
}

TEST_F(OverdueWorkTest, StepsThatFollowAtOnceDoNotShortenThePeriod) {
  for (int turn = 0; turn < 4; ++turn) work.arrived(use, now += 1ms);
  EXPECT_EQ(health_after(24s).work_overdue, std::nullopt);
}

}  // namespace
}  // namespace moshpit
