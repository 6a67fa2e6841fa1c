#include "net/punch_rules.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(PunchRules, AttemptsAreFew) {
  PunchBudget budget;
  int attempts = 0;
  for (int second = 0; second < 3600; ++second) {
    if (budget.take(PeerId(), Time(std::chrono::seconds(second)))) ++attempts;
  }
  EXPECT_EQ(attempts, 24);
}

TEST(PunchRules, OnlyANeighbourIsBelievedAndOnlyAPrivateAddress) {
  const auto target = [](const char* claimed, bool is_neighbour, std::uint32_t attempt = 0) {
    return plan_punch({}, {{}, 1, {claimed, 5}, attempt}, {{"198.51.100.1", 6}, is_neighbour}, true)
        .target.text();
  };
  EXPECT_EQ(target("192.168.0.2", true), "192.168.0.2:5");
  EXPECT_EQ(target("192.168.0.2", false), "198.51.100.1:6");
  EXPECT_EQ(target("192.168.0.2", true, 1), "198.51.100.1:6");
  for (const char* claimed :
       {"203.0.113.9", "127.0.0.1", "169.254.1.1", "example.org", "fd00::1"}) {
    EXPECT_EQ(target(claimed, true), "198.51.100.1:6");
  }
}

}  // namespace
}  // namespace moshpit
