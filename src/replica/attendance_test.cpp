#include "replica/attendance.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <gtest/gtest.h>
#include <optional>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// One peer in a run of four members, two fragments and 100 steps. It has made step 1 with them.
class Attending : public testing::Test {
 protected:
  using Route = Attendance::Route;
  using State = Attendance::State;

  Attending() { make_step(1); }

  static RunPlan plan() {
    RunPlan plan;
    plan.fragments = 2;
    plan.steps = 100;
    return plan;
  }

  // `present`: the members that took part to the end.
  Attendance::Duties end_step(std::uint64_t step, std::size_t present = 4, bool differs = false) {
    RoundReport round;
    round.members.resize(4);
    for (std::size_t i = 0; i < present; ++i) round.view.set(i);
    const Attendance::Duties duties = peer.step_ended({step, {round}}, differs, at);
    peer.step_left();
    return duties;
  }

  Route begin_step(std::uint64_t step) { return peer.route({.number = step}, at); }

  Attendance::Duties make_step(std::uint64_t step, std::size_t present = 4, bool differs = false) {
    EXPECT_EQ(begin_step(step), Route::rounds);
    return end_step(step, present, differs);
  }

  void begin_detour(std::uint64_t step) {
    EXPECT_EQ(begin_step(step), Route::detour);
    peer.begin_detour(at);
  }

  Attendance::Arrival end_detour(bool has_state) {
    const Attendance::Arrival arrival = peer.end_detour(has_state, at);
    if (!arrival.goes_on) peer.step_left();
    return arrival;
  }

  // The members wait for one second at most.
  void come_near() {
    begin_detour(10);
    peer.stand_aside();
    peer.came_near(1s, at.now);
  }

  void follow() {
    EXPECT_TRUE(peer.tries_sponsor(at));
    peer.stand_aside();
    at.has_slow_link = false;
    peer.began_to_follow(at.now);
    EXPECT_TRUE(end_detour(true).is_outside);
  }

  void become_follower() {
    at.has_slow_link = true;
    begin_detour(2);
    follow();
  }

  // The members' period is one second.
  bool stops_following(Duration cycle) { return peer.stops_following(cycle, 1s, at.now); }

  Attendance peer{plan()};
  Attendance::Moment at;
};

TEST_F(Attending, AMemberStaysInTheRoundsAndServes) {
  const Attendance::Duties duties = make_step(2);
  EXPECT_TRUE(duties.shares_result && duties.serves && duties.keeps_follower);
  EXPECT_TRUE(peer.note({}, at));
  EXPECT_EQ(peer.state(), State::member);
}

TEST_F(Attending, AMissedStepPutsAPeerInDoubt) {
  begin_detour(3);
  EXPECT_TRUE(peer.is_replaying());
  peer.stand_aside();
  EXPECT_EQ(peer.state(), State::catching_up);
  EXPECT_FALSE(peer.note({}, at));

  const Attendance::Arrival arrival = end_detour(true);
  EXPECT_TRUE(arrival.has_come_in && !arrival.is_outside);
  EXPECT_TRUE(peer.note({.step = 7, .values = {}}, at));
  EXPECT_TRUE(make_step(8).serves);
}

TEST_F(Attending, AStepWithoutMostMembersPutsAPeerInDoubt) {
  EXPECT_FALSE(make_step(2, 2).shares_result);
  begin_detour(3);
  EXPECT_TRUE(end_detour(false).goes_on);  // nobody has more work
  EXPECT_TRUE(end_step(3).shares_result);
  EXPECT_EQ(begin_step(4), Route::rounds);
}

// The members have moved on to another fragment while it asked, so the step came back.
TEST_F(Attending, APeerThatHasAskedInVainGoesStraightToItsNextStep) {
  begin_detour(10);
  EXPECT_TRUE(end_detour(false).goes_on);
  peer.step_left();
  EXPECT_EQ(begin_step(12), Route::rounds);
  peer.step_left();
  at.now += 2s;
  EXPECT_EQ(begin_step(50), Route::detour);
}

TEST_F(Attending, APeerWithoutCompanyAsksNobody) {
  at.has_company = false;
  EXPECT_EQ(begin_step(5), Route::rounds);
}

TEST_F(Attending, AStepUnderWayIsNotAMissedOne) {
  EXPECT_EQ(begin_step(2), Route::rounds);
  EXPECT_EQ(begin_step(3), Route::rounds);
}

TEST_F(Attending, ADetourOverlapsWithNoStep) {
  EXPECT_EQ(begin_step(2), Route::rounds);
  EXPECT_EQ(begin_step(5), Route::back_when_idle);
  end_step(2);

  begin_detour(5);
  EXPECT_EQ(begin_step(4), Route::back_when_idle);
  end_detour(true);
  peer.note({.step = 5, .values = {}}, at);
  EXPECT_EQ(peer.route({.number = 6, .overlaps = true}, at), Route::back);
  EXPECT_EQ(begin_step(6), Route::rounds);
  EXPECT_EQ(peer.route({.number = 7, .overlaps = true}, at), Route::rounds);
}

TEST_F(Attending, OnlyAProvenReplicaIsServed) {
  EXPECT_FALSE(make_step(2, 4, /*differs=*/true).serves);
  EXPECT_FALSE(make_step(3).serves);
  EXPECT_TRUE(make_step(4).serves);  // both fragments have been compared
}

TEST_F(Attending, ASponsorThatIsApartForAPeriodDismissesItsFollower) {
  EXPECT_TRUE(make_step(2, 1).keeps_follower);
  for (const std::uint64_t step : {3U, 4U}) {
    begin_detour(step);
    end_detour(false);
    EXPECT_EQ(end_step(step, 1).keeps_follower, step == 3);
  }
}

TEST_F(Attending, ASlowLinkLeavesTheRoundsWithoutAReplay) {
  at.has_slow_link = true;
  begin_detour(2);
  EXPECT_FALSE(peer.is_replaying());
  follow();
  EXPECT_EQ(peer.state(), State::following);
  EXPECT_EQ(begin_step(3), Route::detour);
}

TEST_F(Attending, APeerWithoutASponsorStaysInTheRoundsForAWhile) {
  at.has_slow_link = true;
  begin_detour(2);
  for (int tries = 0; tries < 3; ++tries) EXPECT_TRUE(peer.tries_sponsor(at));
  EXPECT_FALSE(peer.tries_sponsor(at));
  EXPECT_TRUE(end_detour(false).goes_on);
  end_step(2);

  at.now += 9s;
  EXPECT_FALSE(make_step(3).serves);
  at.now += 1s;
  EXPECT_EQ(begin_step(4), Route::detour);
}

// As after a freeze, when the others have closed their links.
TEST_F(Attending, APeerThatCouldAskNobodySeeksASponsorAgain) {
  at.has_slow_link = true;
  begin_detour(2);
  at.has_company = false;
  EXPECT_TRUE(end_detour(false).goes_on);
  end_step(2, 0);
  at.has_company = true;
  EXPECT_EQ(begin_step(3), Route::detour);
}

TEST_F(Attending, AReplayWaitsForADonorOnlyOnceItHasBegun) {
  begin_detour(10);
  peer.seek_donor(false, at.now);
  EXPECT_FALSE(peer.seeks_donor_again(false, at));

  peer.seek_donor(true, at.now);
  at.now += 9s;
  EXPECT_TRUE(peer.seeks_donor_again(false, at));
  at.now += 1s;
  EXPECT_FALSE(peer.seeks_donor_again(false, at));
}

TEST_F(Attending, AReplayEndsAtTheStepAfterWhichTheMembersWait) {
  come_near();
  EXPECT_FALSE(peer.takes_state(12, std::nullopt, at.now));
  EXPECT_FALSE(peer.takes_state(12, 13, at.now));
  EXPECT_TRUE(peer.takes_state(13, 13, at.now));
}

TEST_F(Attending, ALevelPeerJoinsMembersThatDoNotWait) {
  come_near();
  EXPECT_FALSE(peer.takes_state(12, std::nullopt, at.now + 1500ms));
  EXPECT_TRUE(peer.is_replaying());
  EXPECT_TRUE(peer.takes_state(14, std::nullopt, at.now + 2500ms));
  end_detour(true);
  EXPECT_EQ(begin_step(20), Route::rounds);  // in doubt, but it stays
}

TEST_F(Attending, APeerThatCannotDrawLevelSeeksASponsor) {
  come_near();
  peer.seek_donor(true, at.now);
  at.now += 5s;  // without a donor, which does not count
  EXPECT_FALSE(peer.seeks_donor_again(true, at));
  EXPECT_FALSE(peer.takes_state(std::nullopt, 13, at.now + 1s));
  EXPECT_FALSE(peer.tries_sponsor(at));

  EXPECT_FALSE(peer.takes_state(std::nullopt, 13, at.now + 1100ms));
  EXPECT_FALSE(peer.goes_on_replaying(at));
  EXPECT_TRUE(peer.tries_sponsor(at));
}

TEST_F(Attending, AFollowerReturnsWhenItsLinkIsFastEnough) {
  become_follower();
  at.now += 15s;
  EXPECT_FALSE(stops_following(0s));  // not measured yet
  EXPECT_FALSE(stops_following(2s));
  EXPECT_TRUE(stops_following(1900ms));

  begin_detour(30);
  EXPECT_TRUE(peer.is_replaying());
  EXPECT_TRUE(end_detour(true).has_come_in);
  EXPECT_EQ(peer.state(), State::member);
}

TEST_F(Attending, AFollowerWaitsTwiceAsLongAfterEachTrial) {
  become_follower();
  for (const Duration wait : {15s, 30s, 60s}) {
    at.now += wait - 1ms;
    EXPECT_FALSE(stops_following(1s));
    at.now += 1ms;
    EXPECT_TRUE(stops_following(1s));
    begin_detour(30);
    peer.fell_behind();
    follow();
  }
}

TEST_F(Attending, AFollowerThatLosesItsSponsorSeeksAnother) {
  become_follower();
  begin_detour(3);
  EXPECT_FALSE(peer.is_replaying());
  EXPECT_TRUE(peer.tries_sponsor(at));
  EXPECT_TRUE(end_detour(false).has_come_in);  // there is none
}

TEST_F(Attending, AFollowerIsNoFasterThanTheMembers) {
  at.newest_step = 4;
  EXPECT_FALSE(Attendance::skips_exchange(4, true, at));
  EXPECT_TRUE(Attendance::skips_exchange(5, true, at));
  EXPECT_FALSE(Attendance::skips_exchange(5, /*is_linked=*/false, at));
  EXPECT_EQ(peer.shortest_exchange(3s), 3s);  // two fragments in two periods
}

TEST_F(Attending, NoDetourBeginsAtTheEndOfTheRun) {
  at.newest_step = 100;
  at.has_slow_link = true;
  EXPECT_FALSE(peer.joins({}, at));
  EXPECT_EQ(begin_step(100), Route::rounds);
}

TEST_F(Attending, APeerThatIsOutsideAtTheEndStaysOutside) {
  come_near();
  at.newest_step = 100;
  EXPECT_FALSE(peer.goes_on_replaying(at));
  const Attendance::Arrival arrival = end_detour(false);
  EXPECT_TRUE(arrival.is_outside && !arrival.has_come_in);
  EXPECT_EQ(peer.route({.number = 100, .is_periodic = false}, at), Route::rounds);
}

TEST_F(Attending, ALatePeerIsExpectedForAWhileAfterAClosingStep) {
  at.now += 60s;
  peer.closing_step_ended(at.now);
  EXPECT_TRUE(peer.expects_late_peer(at.now + 14s));
  EXPECT_FALSE(peer.expects_late_peer(at.now + 15s));
}

}  // namespace
}  // namespace moshpit
