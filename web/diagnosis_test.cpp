#include "web/diagnosis.hpp"

#include <chrono>
#include <gtest/gtest.h>
#include <limits>

#include "web/metrics.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Three healthy peers a, b and c, whose rounds take 0.1 s to form and 0.4 s to reduce.
class DiagnosisTest : public ::testing::Test {
 protected:
  static MemberStatus healthy(char name) {
    MemberStatus member;
    member.id.bytes[0] = static_cast<std::byte>(name);
    member.step = 30;
    member.local_steps = 300;
    member.health.name = std::string(1, name);
    member.health.total = member.health.recent = {20, 20, 2s, 8s};
    member.health.usual_matching = 100ms;
    member.health.largest_group = 3;
    return member;
  }

  Diagnosis diagnosis() const { return diagnose(plan, grid, members, helpers); }
  std::string metrics() const { return metrics_text(plan, 30, members, helpers, diagnosis()); }
  std::string findings() const {
    std::string text;
    for (const RunFinding& one : diagnosis().findings)
      text += one.kind + ": " + one.sentence + "\n";
    return text;
  }

  RunPlan plan;
  Grid grid = *Grid::parse("4");
  std::vector<MemberStatus> members{healthy('a'), healthy('b'), healthy('c')};
  std::vector<MemberStatus> helpers;
  PeerHealth& a = members[0].health;
  PeerHealth& b = members[1].health;
  PeerHealth& c = members[2].health;
};

TEST_F(DiagnosisTest, AHealthyRunHasNoFindings) {
  const Diagnosis found = diagnosis();
  EXPECT_EQ(findings(), "");
  EXPECT_EQ(found.waiting_for, "nothing");
  EXPECT_EQ(found.replicas_agree, true);
  EXPECT_DOUBLE_EQ(found.rounds.value().complete_share, 1);
  EXPECT_DOUBLE_EQ(found.rounds.value().seconds(), 0.5);
}

TEST_F(DiagnosisTest, SitesAndWorkAreThoseThatThePeersHaveSeen) {
  a.site = b.site = "lab \"a\"";
  a.merged_samples_per_second = 30;
  b.merged_samples_per_second = 10;
  EXPECT_EQ(diagnosis().facts.sites_in_words(), "lab \"a\" (2 machines)");
  EXPECT_NE(metrics().find(R"(name="b",site="lab \"a\""} 1)"), std::string::npos);
  EXPECT_NE(metrics().find("name=\"a\"} 0.75\n"), std::string::npos);
  EXPECT_EQ(diagnosis().facts.work_share_of(members[2].id), 0);
  EXPECT_NE(metrics().find("moshpit_throughput_ratio 1.33"), std::string::npos);
}

TEST_F(DiagnosisTest, ReplicasDoNotAgreeWhileNobodyAverages) {
  a.cadence = b.cadence = c.cadence = Cadence{1s, 400ms};
  a.average_age = b.average_age = 78s;
  c.average_age = 2s;
  EXPECT_EQ(findings(), "");
  c.average_age = 80s;
  EXPECT_TRUE(findings().starts_with("stalled: No two machines have averaged for 78 s."));
  EXPECT_EQ(diagnosis().replicas_agree, std::nullopt);
  EXPECT_NE(metrics().find("moshpit_average_age_seconds 78\n"), std::string::npos);
}

TEST_F(DiagnosisTest, WorkThatIsOverdueIsNamedAndAtAllPeersIsAStall) {
  a.average_age = b.average_age = c.average_age = 1s;
  b.work_overdue = 40s;
  EXPECT_TRUE(
      findings().starts_with("overdue: No work from b (62000000) has reached the model for 40 s."));
  a.work_overdue = c.work_overdue = 40s;
  EXPECT_EQ(diagnosis().state, RunCondition::stalled);
  EXPECT_TRUE(findings().starts_with("stalled: No work from a"));
}

TEST_F(DiagnosisTest, NewcomersDoNotMakeALonePeersPastAStall) {
  a.cadence = Cadence{1s, 400ms};
  a.average_age = 1h;
  EXPECT_EQ(diagnosis().state, RunCondition::training);
}

TEST_F(DiagnosisTest, PeersThatHaveLostEachOtherAreAlive) {
  members[0].lost = {{members[1].id, 30, LossReason::silent}};
  EXPECT_STREQ(activity_of(members[1], diagnosis()), "lost");
  members[1].lost = {{members[0].id, 30, LossReason::silent}};
  EXPECT_TRUE(diagnosis().lost.empty());
}

TEST_F(DiagnosisTest, GoodputNamesTheLargestLoss) {
  a.time_use.seconds = {90, 6, 4};
  b.time_use.seconds = {80, 0, 20};
  EXPECT_EQ(a.time_use.text(), "90%; 6% went into joining the run");
  EXPECT_EQ(diagnosis().time_use.text(), "85%; 12% went into waiting for averages");
  EXPECT_NE(metrics().find("moshpit_goodput_ratio 0.85\n"), std::string::npos);
  EXPECT_NE(metrics().find("name=\"b\",cause=\"waiting\"} 0.2\n"), std::string::npos);
}

TEST_F(DiagnosisTest, AMachineThatCannotHelpIsNamedWithTheReason) {
  c.activity = Activity::following;
  c.usual_matching = 0s;
  a.largest_group = b.largest_group = c.largest_group = 2;
  EXPECT_TRUE(findings().starts_with("following: c (63000000) averages less often"));
  c.time_use.seconds = {10, 0, 0, 0, 0, 90};
  EXPECT_EQ(findings(),
            "useless: c (63000000) cannot help: 90% of its work was dropped. Its link is so slow "
            "that its work is too old when it arrives.\n");
}

TEST_F(DiagnosisTest, ARunThatHasNotBegunWaitsForPeers) {
  plan.members_to_begin = 4;
  EXPECT_EQ(diagnosis().waiting_for, "nothing") << "it has begun, and one has left";
  for (MemberStatus& member : members) member = {.id = member.id, .place{}, .addresses{}, .lost{}};
  EXPECT_EQ(diagnosis().waiting_for, "more peers: 3 of 4 are here");
  EXPECT_FALSE(diagnosis().rounds || diagnosis().replicas_agree.has_value());
  members.clear();
  EXPECT_EQ(diagnosis().waiting_for, "a peer that trains");
}

TEST_F(DiagnosisTest, APeerThatTrainsByItselfIsNoFinding) {
  a.recent.complete = 0;
  a.steps_apart = 500;
  members.resize(1);
  EXPECT_EQ(findings(), "");
}

TEST_F(DiagnosisTest, ThePeerThatNeverWaitsForItsGroupIsTheLateOne) {
  a.usual_matching = b.usual_matching = 2100ms;
  EXPECT_DOUBLE_EQ(diagnosis().delays.at(members[2].id).arrival, 2);
  EXPECT_EQ(diagnosis().delays.at(members[0].id).seconds(), 0);
  EXPECT_TRUE(findings().starts_with("slow: Each round waits 2.00 s for c (63000000). It comes"));
  EXPECT_EQ(diagnosis().waiting_for, "c (63000000) in every round");
}

TEST_F(DiagnosisTest, ASlowLinkIsBlamedOnItsPeerAlone) {
  a.awaited = b.awaited = {{members[2].id.leading(), 8s}};
  c.awaited = {{members[0].id.leading(), 4s}, {members[1].id.leading(), 4s}};
  EXPECT_DOUBLE_EQ(diagnosis().delays.at(members[2].id).transfer, 0.4);
  EXPECT_TRUE(findings().starts_with("slow: Each round waits 0.40 s for c (63000000). Its data"));
}

TEST_F(DiagnosisTest, DataThatOnlyOnePeerGetsLateBlamesTheLinkBetweenTheTwo) {
  members.resize(2);
  a.largest_group = b.largest_group = 2;
  b.awaited = {{members[0].id.leading(), 8s}};
  EXPECT_EQ(diagnosis().waiting_for, "the link from a (61000000) to b (62000000) in every round");
}

TEST_F(DiagnosisTest, EachPairHasAPath) {
  for (MemberStatus& member : members) member.addresses.clear();
  a.paths = {{members[1].id.leading(), Path::relayed}};
  b.paths = {{members[0].id.leading(), Path::punched}};
  using Lines = std::vector<std::string>;
  EXPECT_EQ(describe_paths(diagnosis().paths), (Lines{"none: a - c, b - c", "punched: a - b"}));
  members[2].addresses = {"192.0.2.1:4000"};
  EXPECT_EQ(describe_paths(diagnosis().paths), (Lines{"direct: a - c, b - c", "punched: a - b"}));
}

TEST_F(DiagnosisTest, EquallySlowLinksAreNobodysFault) {
  members.resize(2);
  a.largest_group = b.largest_group = 2;
  a.awaited = {{members[1].id.leading(), 8s}};
  b.awaited = {{members[0].id.leading(), 7s}};
  EXPECT_EQ(findings(), "");
}

TEST_F(DiagnosisTest, NamesWhoHasNotComeToTheStep) {
  a.activity = b.activity = Activity::averaging;
  a.activity_time = 900ms;
  EXPECT_EQ(diagnosis().waiting_for, "nothing");
  b.activity_time = 7s;
  b.waiting_for = "waiting for 1 more peer";
  members[2].step = 29;
  EXPECT_EQ(diagnosis().waiting_for,
            "c (63000000) to reach the averaging step; b (62000000) has waited 7 s (waiting for 1 "
            "more peer)");
  members[0].lost = {{members[1].id, 30, LossReason::silent}};
  EXPECT_EQ(diagnosis().waiting_for, "nothing") << "the record of a lost peer is stale";
}

TEST_F(DiagnosisTest, SaysWhoCannotReachWhomAndWhere) {
  helpers = {healthy('h')};
  const std::uint64_t one_that_left = 5;
  a.unreached = {{members[1].id.leading(), "10.0.0.2:4000"},
                 {members[1].id.leading(), "again"},
                 {one_that_left, "10.0.0.9:4000"},
                 {helpers[0].id.leading(), "192.0.2.1:4000", true}};
  ASSERT_EQ(diagnosis().broken_paths.size(), 2U);
  EXPECT_TRUE(findings().starts_with(
      "unreachable: a (61000000) cannot reach b (62000000) at 10.0.0.2:4000. Open that port"));
  EXPECT_NE(findings().find("relayed: a (61000000) cannot reach h"), std::string::npos);
  EXPECT_NE(metrics().find("to_name=\"b\",address=\"10.0.0.2:4000\",relayed=\"false\"} 1\n"),
            std::string::npos);
}

TEST_F(DiagnosisTest, IncompleteRoundsBlameNobody) {
  a.recent.complete = b.recent.complete = c.recent.complete = 5;
  EXPECT_EQ(findings(),
            "incomplete: Only 25% of the recent rounds were complete. The others lost a member, or "
            "found no group.\n");
}

TEST_F(DiagnosisTest, ReplicasThatStayApartAreAFinding) {
  c.steps_apart = 1;
  EXPECT_EQ(diagnosis().replicas_agree, false);
  EXPECT_EQ(findings(), "");
  c.steps_apart = 3;
  EXPECT_NE(findings().find("has not matched a group's on c (63000000)."), std::string::npos);
}

TEST_F(DiagnosisTest, GroupsThatNeverMixDoNotAgree) {
  members.push_back(healthy('d'));
  for (MemberStatus& member : members) member.health.largest_group = 2;
  EXPECT_EQ(diagnosis().replicas_agree, false);
  grid = *Grid::parse("2x2");
  EXPECT_EQ(diagnosis().replicas_agree, true);
}

TEST_F(DiagnosisTest, TheNewestCheckpointOfAnyPeerCounts) {
  EXPECT_EQ(metrics().find("\nmoshpit_checkpoint_age_seconds"), std::string::npos);
  a.checkpoint_age = 50s;
  b.checkpoint_age = 5s;
  EXPECT_EQ(diagnosis().checkpoint.value().peer, members[1].id);
  EXPECT_NE(metrics().find("\nmoshpit_checkpoint_age_seconds 5\n"), std::string::npos);
}

TEST_F(DiagnosisTest, MetricsEscapeNamesAndSpellWhatIsNotFinite) {
  a.name = "x\\\"} 1";
  members[0].loss = -std::numeric_limits<double>::quiet_NaN();
  members[1].loss = std::numeric_limits<double>::infinity();
  members[2].local_steps = 0;
  const std::string expected = R"(# TYPE moshpit_peer_loss gauge
moshpit_peer_loss{peer="6100000000000000",name="x\\\"} 1"} NaN
moshpit_peer_loss{peer="6200000000000000",name="b"} +Inf
# HELP moshpit_peer_rounds_total )";
  EXPECT_NE(metrics().find(expected), std::string::npos) << metrics();
}

TEST_F(DiagnosisTest, OtherSettingsTokensAndAHighLossAreNamed) {
  for (MemberStatus& member : members) {
    member.health.optimizer_settings = "AdamW lr=0.005 eps=1e-08";
    member.health.batch_size = 8;
    member.loss = member.health.usual_loss = 0.4;
  }
  members[1].health.batch_size = 512;
  members[1].loss = 3;  // one hard batch
  EXPECT_EQ(findings(), "");
  members[1] = members[0];
  members[1].id.bytes[1] = std::byte{1};
  members[2].health.optimizer_settings = "AdamW lr=0.5 eps=1e-08";
  members[2].health.batch_size = 8000;
  members[2].loss = members[2].health.usual_loss = 2.3;
  for (const char* expected :
       {"settings: The optimizer of c (63000000) has lr=0.5, where the run has lr=0.005.",
        "batch: The batch size of c (",
        "loss: The loss of c (63000000) is about 2.3, and that of the others 0.4."}) {
    EXPECT_NE(findings().find(expected), std::string::npos) << findings();
  }
  EXPECT_EQ(diagnosis().findings.size(), 3U);
}

}  // namespace
}  // namespace moshpit
