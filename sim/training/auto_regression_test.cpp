// Trials of auto mode that once failed. They are written out, so that they stay the same when
// TrialPlan::draw() changes. The times are exact, because most of the bugs were races.
#include <gtest/gtest.h>

#include "sim/training/training_trial.hpp"

namespace moshpit::sim {
namespace {

using namespace std::chrono_literals;
using Fault = TrainingFault::Kind;

// The seed gives the peers' ids, their data and the network's delays.
void expect_no_findings(const TrialPlan& plan, std::uint64_t seed) {
  const TrainingTrialOutcome outcome = run_training_trial(plan, seed);
  // Replicas are compared after the last fault, and an oversleeper outlasts the run.
  EXPECT_TRUE(outcome.steps_compared > 0 || plan.oversleeper);
  for (const Finding& finding : outcome.findings) {
    ADD_FAILURE() << finding.judge << ": " << finding.sentence;
  }
}

TEST(AutoRegression, AKillWhileTwoPeersAreFrozen) {
  TrialPlan plan = TrialPlan::automatic(4, 30000);
  plan.faults = {{Fault::kill, 2, 8'169'378'583ns},
                 {Fault::freeze, 3, 8'758'485'448ns, 3'628'360'469ns},
                 {Fault::freeze, 1, 5'760'179'929ns, 8'686'527'348ns}};
  expect_no_findings(plan, 278);
}

TEST(AutoRegression, APeerReturnsWhileSixteenOnSlowLinksPause) {
  TrialPlan plan = TrialPlan::automatic(17, 12e4 / 17);
  plan.faults = {{Fault::pause, 2, 8'183'624'234ns, 12'776'257'832ns}};
  plan.add_relay(plan.faults.back(), 4'065'885'390ns);
  expect_no_findings(plan, 344);
}

TEST(AutoRegression, ASlowNewcomerWithBadBatches) {
  TrialPlan plan = TrialPlan::automatic(2, 2);
  plan.speeds = {1, 0.25};
  plan.faults = {{Fault::late_join, 1, 8'577'247'483ns},
                 {Fault::nan_batches, 1, 0s, for_good},
                 {Fault::huge_batch, 0, 9'067'340'782ns}};
  expect_no_findings(plan, 951);
}

TEST(AutoRegression, AJoinOnSlowLinks) {
  TrialPlan plan = TrialPlan::automatic(3, 40000);
  plan.faults = {{Fault::late_join, 1, 5'891'535'023ns}};
  expect_no_findings(plan, 1481);
}

TEST(AutoRegression, CostsThatOutlastASlowLink) {
  TrialPlan plan = TrialPlan::automatic(28, 5e4 / 28);
  plan.pad();
  plan.faults = {{Fault::nan_batches, 5, 0s, for_good},
                 {Fault::huge_batch, 0, 8'158'187'209ns},
                 {Fault::slow_link, 27, 0s, for_good}};
  expect_no_findings(plan, 300);
}

TEST(AutoRegression, OneSlowLinkAmongSixteen) {
  TrialPlan plan = TrialPlan::automatic(16, 3125);
  plan.pad();
  plan.faults = {{Fault::slow_link, 15, 0s, for_good}};
  expect_no_findings(plan, 957);
}

TEST(AutoRegression, AJoinInAPartitionThatHeals) {
  TrialPlan plan = TrialPlan::automatic(20, 6000);
  plan.faults = {{Fault::late_join, 16, 5'938'168'478ns},
                 {Fault::partition, 17, 4'447'528'291ns, 4'831'913'498ns}};
  expect_no_findings(plan, 2012);
}

TEST(AutoRegression, AKillInAPartition) {
  TrialPlan plan = TrialPlan::automatic(3, 40000);
  plan.faults = {{Fault::partition, 1, 5'931'133'618ns, 12'961'486'973ns},
                 {Fault::kill, 2, 8'184'960'281ns}};
  expect_no_findings(plan, 2210);
}

TEST(AutoRegression, ASlowLinkThatThaws) {
  TrialPlan plan = TrialPlan::automatic(7, 6250);
  plan.pad();
  plan.speeds = {1, 0.05, 0.05, 0.05, 1, 1, 1};
  plan.faults = {{Fault::freeze, 6, 8'094'591'609ns, 10'584'208'785ns},
                 {Fault::freeze, 1, 7'069'688'114ns, 4'230'470'084ns},
                 {Fault::huge_batch, 0, 4'002'390'468ns},
                 {Fault::slow_link, 6, 0s, for_good}};
  expect_no_findings(plan, 2223);
}

TEST(AutoRegression, ASlowLinkAndBadBatchesAmongMany) {
  TrialPlan plan = TrialPlan::automatic(36, 5e4 / 36);
  plan.pad();
  plan.faults = {{Fault::nan_batches, 17, 0s, for_good}, {Fault::slow_link, 35, 0s, for_good}};
  expect_no_findings(plan, 2492);
}

TEST(AutoRegression, APeerOnASlowLinkOversleeps) {
  TrialPlan plan = TrialPlan::automatic(4, 6250);
  plan.pad();
  plan.oversleeper = 3;
  plan.faults = {{Fault::pause, 3, 8'602'858'044ns, 150s}, {Fault::slow_link, 3, 0s, for_good}};
  expect_no_findings(plan, 2581);
}

TEST(AutoRegression, ABrokenPeerOnASlowLink) {
  TrialPlan plan = TrialPlan::automatic(4, 6250);
  plan.pad();
  plan.faults = {{Fault::broken, 3, 4'783'691'844ns, for_good},
                 {Fault::slow_link, 3, 0s, for_good}};
  expect_no_findings(plan, 2776);
}

TEST(AutoRegression, ABrokenPeerOnASlowLinkAmongUnequalOnes) {
  TrialPlan plan = TrialPlan::automatic(6, 6250);
  plan.pad();
  plan.speeds = {1, 0.5, 1, 0.5, 0.05, 0.5};
  plan.faults = {{Fault::broken, 5, 4'539'692'924ns, for_good},
                 {Fault::slow_link, 5, 0s, for_good}};
  expect_no_findings(plan, 3055);
}

TEST(AutoRegression, TheMeansOfAPause) {
  TrialPlan plan = TrialPlan::automatic(4);
  plan.speeds = {1, 0.25, 0.25, 1};
  plan.faults = {{Fault::late_join, 3, 4'777'332'924ns},
                 {Fault::pause, 1, 8'029'603'696ns, 9'443'342'855ns}};
  plan.add_relay(plan.faults.back(), 3'486'905'897ns);
  expect_no_findings(plan, 3147);
}

TEST(AutoRegression, TwoJoinsBesideASlowLink) {
  TrialPlan plan = TrialPlan::automatic(5, 6250);
  plan.pad();
  plan.faults = {{Fault::late_join, 1, 4'296'971'553ns},
                 {Fault::late_join, 2, 8'308'490'048ns},
                 {Fault::nan_batches, 3, 0s, for_good},
                 {Fault::huge_batch, 0, 10'547'094'046ns},
                 {Fault::slow_link, 4, 0s, for_good}};
  expect_no_findings(plan, 3931);
}

TEST(AutoRegression, AJoinAndAFreezeInAPartition) {
  TrialPlan plan = TrialPlan::automatic(13, 5e4 / 13);
  plan.pad();
  plan.faults = {{Fault::partition, 7, 7'341'693'345ns, 2'979'625'212ns},
                 {Fault::late_join, 8, 7'927'598'700ns},
                 {Fault::freeze, 9, 5'399'174'037ns, 3'902'120'387ns},
                 {Fault::nan_batches, 11, 0s, for_good}};
  expect_no_findings(plan, 4078);
}

TEST(AutoRegression, TheOldCostsOfAPeerThatHasCaughtUp) {
  TrialPlan plan = TrialPlan::automatic(6, 6250);
  plan.pad();
  plan.faults = {{Fault::freeze, 4, 7'800'316'354ns, 11'395'606'594ns},
                 {Fault::huge_batch, 0, 12'116'404'408ns},
                 {Fault::slow_link, 5, 0s, for_good}};
  expect_no_findings(plan, 4085);
}

TEST(AutoRegression, ABrokenPeerOnASlowLinkAmongMany) {
  TrialPlan plan = TrialPlan::automatic(30, 5e4 / 30);
  plan.pad();
  plan.faults = {{Fault::broken, 29, 7'134'456'084ns, for_good},
                 {Fault::slow_link, 29, 0s, for_good}};
  expect_no_findings(plan, 4429);
}

TEST(AutoRegression, AReplayHasNoDonorForAWhile) {
  TrialPlan plan = TrialPlan::automatic(3, 4e4 / 3);
  plan.speeds = {1, 0.05, 0.5};
  plan.faults = {{Fault::late_join, 1, 4'974'798'555ns},
                 {Fault::partition, 2, 5'616'507'876ns, 3'810'717'758ns},
                 {Fault::nan_batches, 0, 0s, for_good}};
  expect_no_findings(plan, 4465);
}

TEST(AutoRegression, OneOfThreePeersBreaks) {
  TrialPlan plan = TrialPlan::automatic(3, 4e4 / 3);
  plan.faults = {{Fault::broken, 2, 6'621'656'602ns, for_good}};
  expect_no_findings(plan, 4555);
}

TEST(AutoRegression, OneOfTenPeersOversleeps) {
  TrialPlan plan = TrialPlan::automatic(10, 12000);
  plan.oversleeper = 9;
  plan.faults = {{Fault::pause, 9, 5'594'529'939ns, 150s}};
  expect_no_findings(plan, 11969);
}

TEST(AutoRegression, AFrozenPeerBehindASharedLink) {
  TrialPlan plan = TrialPlan::automatic(11);
  plan.set_sites({0, 0, 0, 1, 2, 2, 2, 2, 3, 3, 3}, 7'048'687ns, 14'697'902ns);
  plan.faults = {{Fault::pause, 1, 8'700'078'266ns, 3'008'231'942ns},
                 {Fault::freeze, 2, 5'713'476'908ns, 4'927'141'779ns}};
  expect_no_findings(plan, 29);
}

TEST(AutoRegression, ASiteIsCutOffAfterItWasLate) {
  TrialPlan plan = TrialPlan::automatic(11);
  plan.set_sites({0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1}, 23'267'065ns, 21'924'886ns);
  plan.faults = {{Fault::kill, 8, 7'380'638'495ns},
                 {Fault::late_join, 9, 6'455'282'431ns},
                 {Fault::partition, 7, 8'368'210'507ns, 8'950'522'778ns}};
  expect_no_findings(plan, 87);
}

TEST(AutoRegression, AWholeSideGetsAStepBackAtOnce) {
  TrialPlan plan = TrialPlan::automatic(8);
  plan.set_sites({0, 0, 1, 2, 3, 3, 4, 4}, 21'052'229ns, 41'445'514ns);
  plan.faults = {{Fault::partition, 4, 6'349'890'665ns, 13'375'660'233ns},
                 {Fault::pause, 5, 8'806'941'637ns, 2'164'631'217ns}};
  // In both, a step whose fragment needs no merge is under way during the first merge.
  for (const unsigned seed : {138U, 142U}) expect_no_findings(plan, seed);
}

TEST(AutoRegression, TwoPeersAreCutOffWhileNearlyAllPause) {
  TrialPlan plan = TrialPlan::automatic(32, 3750);
  plan.faults = {{Fault::kill, 31, 6'375'264'283ns},
                 {Fault::pause, 1, 4'437'011'557ns, 3'934'779'904ns}};
  plan.add_relay(plan.faults.back(), 3'404'162'455ns);
  plan.faults.push_back({Fault::partition, 2, 7'431'317'048ns, 8'579'473'083ns});
  plan.faults.push_back({Fault::nan_batches, 7, 0s, for_good});
  plan.faults.push_back({Fault::huge_batch, 0, 11'773'681'292ns});
  expect_no_findings(plan, 11549);
}

TEST(AutoRegression, AFreezeEndsWhileTheOthersPause) {
  TrialPlan plan = TrialPlan::automatic(4, 30000);
  plan.speeds = {1, 0.25, 0.05, 1};
  plan.faults = {{Fault::freeze, 3, 5'647'014'421ns, 4'731'385'788ns},
                 {Fault::kill, 1, 8'838'822'994ns, 0s},
                 {Fault::pause, 2, 4'606'785'559ns, 4'670'163'570ns},
                 {Fault::pause, 0, 8'976'949'129ns, 4'382'876'897ns},
                 {Fault::pause, 1, 8'976'949'129ns, 4'382'876'897ns},
                 {Fault::pause, 3, 8'976'949'129ns, 4'382'876'897ns}};
  expect_no_findings(plan, 89);
}

TEST(AutoRegression, OneOfThreeReturnsFromALongFreeze) {
  TrialPlan plan = TrialPlan::automatic(3, 13333.333333333334);
  plan.faults = {{Fault::freeze, 1, 8'411'559'375ns, 11'807'612'919ns}};
  expect_no_findings(plan, 274);
}

TEST(AutoRegression, OneOfTwoReturnsFromAFreeze) {
  TrialPlan plan = TrialPlan::automatic(2, 20000);
  plan.faults = {{Fault::freeze, 1, 7'864'484'053ns, 6'250'152'945ns}};
  expect_no_findings(plan, 997);
}

TEST(AutoRegression, APeerWithBadBatchesReturnsFromAFreeze) {
  TrialPlan plan = TrialPlan::automatic(2, 60000);
  plan.faults = {{Fault::freeze, 1, 7'943'238'225ns, 4'601'562'612ns},
                 {Fault::nan_batches, 1, 0s, for_good}};
  expect_no_findings(plan, 1679);
}

TEST(AutoRegression, ALeaderThawsAndCallsAPeerThatLeadsByNow) {
  TrialPlan plan = TrialPlan::automatic(4, 30000);
  plan.faults = {{Fault::late_join, 3, 4'446'771'046ns, 0s},
                 {Fault::kill, 1, 5'293'891'696ns, 0s},
                 {Fault::freeze, 2, 7'281'485'379ns, 12'513'697'586ns},
                 {Fault::nan_batches, 1, 0s, for_good},
                 {Fault::huge_batch, 0, 14'822'382'172ns, 0s}};
  expect_no_findings(plan, 4466);
}

TEST(AutoRegression, ASlowListenerBesideASiteBecomesAFollower) {
  TrialPlan plan = TrialPlan::automatic(4, 6250);
  plan.pad();
  plan.speeds = {1, 0.5, 1, 0.5};
  plan.faults = {{Fault::pause, 2, 4'578'482'286ns, 12'711'627'423ns},
                 {Fault::slow_link, 3, 0s, for_good}};
  expect_no_findings(plan, 4744);
}

}  // namespace
}  // namespace moshpit::sim
