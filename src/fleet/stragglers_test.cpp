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

}  // namespace
}  // namespace moshpit
