// The judge of all peers together, shown two rounds of four peers on a full grid.
#include "sim/swarm/swarm_judge.hpp"

#include <gtest/gtest.h>
#include <string>
#include <vector>

namespace moshpit::sim {
namespace {

using Names = std::vector<std::string>;

Scenario full_grid() {
  Scenario scenario;
  scenario.peers = 4;
  scenario.grid = *Grid::parse("2x2");
  scenario.elements = 1;
  scenario.local_work = false;
  scenario.grouped = 0.9;
  scenario.faults.repeat = 1;  // does no harm, and nobody counts the bytes
  return scenario;
}

// What the last peer holds after its last round, and in a group of how many.
struct LastRound {
  float value = 2;
  std::size_t members = 2;
};

// The names of the objections.
Names verdict(bool faultless, LastRound last, std::size_t rounds_with_loss) {
  const Scenario scenario = full_grid();
  Findings findings;
  SwarmJudge judge(scenario, Codec::fp32, faultless, findings);
  for (const float value : {0.0f, 0.0f, 4.0f, 4.0f}) judge.brings({value}, 1);
  for (std::uint32_t ended = 1; ended <= 8; ++ended) {
    const LastRound round = ended == 8 ? last : LastRound{};
    RoundReport report;
    report.time = {1, (ended - 1) / 4};
    report.members.resize(round.members);
    judge.round_ended(ended % 4, report, WeightedVector({round.value}, 1), true);
  }
  judge.judge(rounds_with_loss);
  Names names;
  for (const Finding& finding : findings.all()) names.push_back(finding.judge);
  return names;
}

TEST(SwarmJudge, OnePeerThatIsOftenAloneIsNotHiddenByTheOthers) {
  const Scenario scenario = full_grid();
  Findings findings;
  SwarmJudge judge(scenario, Codec::fp32, false, findings);
  for (std::uint32_t ended = 0; ended < 8; ++ended) {
    RoundReport report;
    report.members.resize(ended == 7 ? 0 : 2);
    judge.round_ended(ended % 4, report, WeightedVector({0}, 1), false);
  }
  EXPECT_EQ(judge.grouped(), 7.0 / 8);
  EXPECT_EQ(judge.least_grouped(), 0.5);
}

TEST(SwarmJudge, WhereNothingGoesWrongAllMeetLoseNobodyAndHoldTheMean) {
  EXPECT_EQ(verdict(true, {}, 0), Names{});
  EXPECT_EQ(verdict(true, {.value = 3}, 0), Names{"exact"});
  EXPECT_EQ(verdict(true, {}, 1), Names{"efficiency"});
  EXPECT_EQ(verdict(true, {.members = 1}, 0), Names{"efficiency"});
}

// A round is judged when all members have told what they got.
TEST(SwarmJudge, TheBytesOfWhoCameLateCountToo) {
  Scenario scenario = full_grid();
  scenario.faults.repeat = 0;
  Findings findings;
  SwarmJudge judge(scenario, Codec::fp32, true, findings);
  judge.brings({0.0f}, 1);
  RoundReport report;
  report.time = {1, 0};
  report.members.resize(2);
  report.bytes_received = 1;  // less than a chunk's header
  judge.round_ended(0, report, WeightedVector({0.0f}, 1), true);
  EXPECT_TRUE(findings.all().empty());
  judge.count_bytes(report);
  ASSERT_EQ(findings.all().size(), 1u);
  EXPECT_EQ(findings.all().front().judge, "efficiency");
}

TEST(SwarmJudge, WithFaultsOnlyCompanyIsDemanded) {
  EXPECT_EQ(verdict(false, {.value = 3, .members = 1}, 1), Names{});
  EXPECT_EQ(verdict(false, {.members = 0}, 0), Names{"company"});
}

}  // namespace
}  // namespace moshpit::sim
