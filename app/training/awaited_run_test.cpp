#include "app/training/awaited_run.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

TEST(AwaitedRun, SomebodyMayComeBackWithItForAMinute) {
  const AwaitedRun::Time began{};
  const AwaitedRun run(began);
  EXPECT_FALSE(run.is_lost(true, began + 59s));
  EXPECT_TRUE(run.is_lost(true, began + 60s));
  EXPECT_FALSE(run.is_lost(false, began + 10min)) << "whoever is there may have it";
  EXPECT_TRUE(run.is_lost(false, began + 11min));
}

TEST(AwaitedRun, WhoeverAveragesTheStateInVainHasMetNobodyWithIt) {
  const AwaitedRun::Time began{};
  AwaitedRun run(began);
  for (int i = 0; i < 3; ++i) {
    run.step_settled(false, Averaged::change, began);
    EXPECT_FALSE(run.is_lost(false, began + 60s));
    run.step_settled(false, Averaged::state, began);
  }
  EXPECT_TRUE(run.is_lost(false, began + 60s));
  run.step_settled(true, Averaged::state, began + 60s);
  EXPECT_FALSE(run.is_lost(true, began + 119s));
}

}  // namespace
}  // namespace moshpit
