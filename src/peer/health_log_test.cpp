#include "peer/health_log.hpp"

#include <chrono>
#include <gtest/gtest.h>
#include <memory>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

class HealthLogTest : public ::testing::Test {
 protected:
  static RoundReport complete_round(std::size_t members = 3, Duration matching = 1s) {
    RoundReport round;
    round.outcome = RoundOutcome::averaged;
    round.matching = matching;
    round.reducing = 2s;
    round.traffic.resize(members);
    for (std::size_t i = 0; i < members; ++i) {
      round.members.emplace_back().bytes[0] = static_cast<std::byte>(i + 1);
      round.view.set(i);
    }
    return round;
  }

  PeerHealth after(std::vector<RoundReport> rounds, bool has_company = true,
                   const Review& review = {}) {
    StepOutcome outcome;
    outcome.report.rounds = std::move(rounds);
    outcome.review = std::make_shared<const Review>(review);
    log.step_ended(outcome, has_company);
    return log.health(Time());
  }

  HealthLog log;
};

TEST_F(HealthLogTest, ARoundThatLostAMemberIsNotComplete) {
  RoundReport round = complete_round();
  round.view.reset(2);
  round.lost.push_back({round.members[2], LossReason::silent, ""});
  round.phases.waiting = 1500ms;
  const PeerHealth health = after({complete_round(), round, RoundReport()});
  EXPECT_EQ(health.recent, (RoundTotals{3, 1, 2s, 4s}));
  EXPECT_EQ(health.awaited, (std::vector<AwaitedPeer>{{round.members[2].leading(), 1500ms}}));
  EXPECT_FALSE(health.usual_matching);
}

TEST_F(HealthLogTest, OldRoundsCountInTheTotalOnly) {
  after({RoundReport()});
  for (std::size_t i = 0; i < PeerHealth::recent_rounds; ++i) after({complete_round()});
  const PeerHealth health = log.health(Time());
  EXPECT_EQ(health.total.rounds, PeerHealth::recent_rounds + 1);
  EXPECT_EQ(health.recent.rounds, health.recent.complete);
}

TEST_F(HealthLogTest, TrainingBeforeOthersCameIsNoFault) {
  EXPECT_EQ(after({RoundReport(), RoundReport()}, false).recent.rounds, 2U);
  EXPECT_EQ(after({complete_round()}).recent, (RoundTotals{1, 1, 1s, 2s}));
  EXPECT_EQ(after({RoundReport()}, false).recent.rounds, 2U);
}

TEST_F(HealthLogTest, OneLongWaitDoesNotChangeTheUsualOne) {
  after({complete_round(3, 60s), complete_round(3, 0s)});
  after({complete_round(3, 2s), complete_round(3, 0s)});
  EXPECT_EQ(after({complete_round(3, 0s), complete_round(3, 2s)}).usual_matching, 1s);
}

TEST_F(HealthLogTest, NamesThoseAwaitedLongest) {
  RoundReport round = complete_round(8);
  for (std::size_t i = 0; i < 8; ++i) round.traffic[i].waited = static_cast<int>(i) * 1s;
  const PeerHealth health = after({round, round});
  ASSERT_EQ(health.awaited.size(), PeerHealth::most_listed);
  EXPECT_EQ(health.awaited[0], (AwaitedPeer{round.members[7].leading(), 14s}));
  EXPECT_EQ(health.largest_group, 8U);
}

TEST_F(HealthLogTest, CountsTheStepsSinceTheReplicaAgreed) {
  RoundReport failed = complete_round();
  failed.outcome = RoundOutcome::failed;
  Review differs;
  differs.needs_state = true;
  EXPECT_EQ(after({complete_round(), failed}).steps_apart, 1U);
  EXPECT_EQ(after({complete_round()}, true, differs).steps_apart, 2U);
  EXPECT_EQ(after({}).steps_apart, 2U);
  EXPECT_EQ(after({complete_round(), RoundReport()}).steps_apart, 0U);
}

TEST_F(HealthLogTest, ACheckpointAges) {
  EXPECT_FALSE(log.health(Time(5s)).checkpoint_age);
  log.checkpoint_saved(12, Time(5s));
  EXPECT_EQ(log.health(Time(65s)).checkpoint_age, 60s);
  EXPECT_EQ(log.health(Time(65s)).checkpoint_step, 12U);
}

}  // namespace
}  // namespace moshpit
