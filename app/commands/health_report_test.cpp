#include "app/commands/health_report.hpp"

#include <chrono>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(HealthReport, ListsHelpersApartFromTrainers) {
  std::vector<MemberStatus> members(1);
  members[0].health.name = "gpu {0}";
  members[0].health.recent = {4, 3, std::chrono::seconds(1), std::chrono::seconds(5)};
  members[0].health.bytes_sent = 2'500'000'000;
  members[0].health.checkpoint_age = std::chrono::minutes(10);
  std::vector<MemberStatus> helpers(1);
  helpers[0].health.name = "relay";
  members[0].health.time_use.seconds = {90, 1, 9};
  helpers[0].addresses = {"192.0.2.1:4000"};
  const auto lines = health_report(diagnose({}, {}, members, helpers), members, helpers);
  EXPECT_EQ(lines.at(2),
            "00000000  training          75%     1.5 s        0 ms     2.5 GB     0.0 kB  "
            "   -      90%  waiting        gpu {0}");
  EXPECT_TRUE(lines.at(5).starts_with("helper"));
  EXPECT_TRUE(lines.at(6).ends_with("192.0.2.1:4000         relay"));
  EXPECT_EQ(lines.back(), "Last checkpoint:  10 min ago, of averaging step 0, by 00000000");
}

}  // namespace
}  // namespace moshpit
