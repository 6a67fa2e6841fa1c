// Scenarios for `moshpit status`, under the checker of status_checker.hpp.
#include <gtest/gtest.h>

#include "test/status/watched_fleet.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class Status : public testing::TestWithParam<std::uint64_t> {
 protected:
  void SetUp() override { fleet.run_for(30s); }

  WatchedFleet fleet{GetParam()};
};

TEST_P(Status, IsTrueDuringAndAfterAStall) {
  EXPECT_EQ(fleet.violation(), "");
  fleet.stall();
  fleet.run_for(50s);
  EXPECT_EQ(fleet.violation(), "");
  fleet.heal();
  fleet.run_for(120s);
  EXPECT_EQ(fleet.violation(), "");
}

TEST_P(Status, IsTrueUnderChurn) {
  fleet.kill(4, false);
  EXPECT_EQ(fleet.violation(), "");
  fleet.kill(3, true);
  fleet.run_for(20s);
  EXPECT_EQ(fleet.violation(), "");
  fleet.replace(3);
  fleet.replace(4);
  fleet.run_for(20s);
  EXPECT_EQ(fleet.violation(), "");
}

TEST_P(Status, IsTrueAfterEachOrder) {
  fleet.pause(60s);
  fleet.run_for(30s);
  EXPECT_EQ(fleet.violation(), "");
  fleet.remove(2);
  EXPECT_EQ(fleet.violation(), "");
  for (int second = 0; second < 15; ++second) {
    fleet.run_for(1s);
    EXPECT_NE(fleet.diagnosis().state, RunCondition::stalled);
  }
  EXPECT_EQ(fleet.violation(), "");
}

TEST_P(Status, TheCheckerFindsEachKindOfUntruth) {
  const FleetTruth truth = fleet.truth();
  const auto rule_broken_by = [&](void (*falsify)(Diagnosis&, MemberStatus&)) {
    Diagnosis said = fleet.diagnosis();
    std::vector<MemberStatus> members = fleet.members();
    falsify(said, members.at(0));
    return status_violation(members, said, truth).substr(0, 2);
  };
  EXPECT_EQ(rule_broken_by([](auto& said, auto&) { said.state = RunCondition::paused; }), "S1");
  EXPECT_EQ(rule_broken_by([](auto& said, auto& one) { said.lost.insert(one.id); }), "S2");
  EXPECT_EQ(rule_broken_by([](auto& said, auto&) { said.facts.throughput = 9.7; }), "S3");
  EXPECT_EQ(rule_broken_by([](auto& said, auto&) { said.facts.bytes_per_second /= 2; }), "S4");
  EXPECT_EQ(rule_broken_by([](auto& said, auto&) { said.time_use.seconds = {1, 1}; }), "S5");
  EXPECT_EQ(rule_broken_by([](auto&, auto& one) { one.health.merged_samples *= 2; }), "S6");
}

INSTANTIATE_TEST_SUITE_P(Seeds, Status, testing::Values(1, 2, 3));

}  // namespace
}  // namespace moshpit
