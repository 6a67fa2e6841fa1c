#include "fleet/stragglers.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class WaitForFour : public ::testing::Test {
 protected:
  WaitForFour() {
    for (int i = 0; i < 8; ++i) lags.wait_begins();
  }

  Stragglers after(std::uint32_t have_come) {
    Stragglers wait(lags, Time{}, 100ms);
    for (std::uint32_t peer = 0; peer < 4; ++peer) wait.expect(peer);
    for (std::uint32_t peer = 0; peer < have_come; ++peer) wait.came(peer, Time{});
    return wait;
  }

  RecentLags lags;
};

TEST_F(WaitForFour, TheSlackBeginsWhenHalfHaveCome) {
  EXPECT_EQ(after(1).deadline(), Time{} + 5100ms);
  EXPECT_EQ(after(2).deadline(), Time{} + 100ms);
  EXPECT_TRUE(after(4).is_over(Time{}));
}

TEST_F(WaitForFour, ALatePeerGetsLongerButAFrozenOneNotItsWholeAbsence) {
  after(3).came(3, Time{} + 150ms);
  EXPECT_EQ(after(3).deadline(), Time{} + 250ms);
  after(3).came(3, Time{} + 60s);
  EXPECT_EQ(after(3).deadline(), Time{} + 600ms);
}

TEST(WaitForMany, TheLastFewGetTheirTimeOnlyInSomeWaits) {
  const auto waits_in_time = [](Duration slack) {
    RecentLags lags;
    int in_time = 0;
    for (std::uint64_t step = 1; step <= 200; ++step) {
      Stragglers wait(lags, Time{}, slack);
      wait.hurry_in(step);
      for (std::uint32_t peer = 0; peer < 200; ++peer) wait.expect(peer);
      for (std::uint32_t peer = 1; peer < 200; ++peer) wait.came(peer, Time{});
      in_time += wait.is_over(Time{} + slack + 500ms) ? 0 : 1;
      wait.came(0, Time{} + slack + 500ms);
    }
    return in_time;
  };
  EXPECT_NEAR(waits_in_time(100ms), 30, 12);
  EXPECT_EQ(waits_in_time(5s), 200);
}

}  // namespace
}  // namespace moshpit
