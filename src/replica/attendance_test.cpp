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
  using Next = Attendance::Next;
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
    leave();
    return duties;
  }

  Next on(const Attendance::Event& event) { return peer.on(event, at).next; }
  Next begin_step(std::uint64_t step) { return on(Attendance::StepAsked{step}); }
  void leave() { on(Attendance::StepLeft()); }

  Attendance::Duties make_step(std::uint64_t step, std::size_t present = 4, bool differs = false) {
    EXPECT_EQ(begin_step(step), Next::rounds);
    return end_step(step, present, differs);
  }

  Next replay(const Attendance::Replayed& news) { return on(news); }
  Next find_sponsor(bool is_found) { return on(Attendance::SponsorSought{is_found}); }

  // Nobody has more work.
  void ask_in_vain(std::uint64_t step) {
    EXPECT_EQ(begin_step(step), Next::replay);
    EXPECT_EQ(replay({.has_donor = false}), Next::rounds);
  }

  // The longest wait is one second.
  void come_near() {
    EXPECT_EQ(begin_step(10), Next::replay);
    EXPECT_TRUE(peer.on(Attendance::Replayed(), at).stands_aside);
    EXPECT_EQ(replay({.is_near = true, .longest_wait = 1s}), Next::listen);
  }

  void draw_level(std::uint64_t step) {
    EXPECT_EQ(replay({.is_near = true}), Next::listen);
    EXPECT_EQ(replay({.step = step, .goal = step}), Next::take_replay);
    leave();
    EXPECT_TRUE(peer.note({.step = step, .values = {}}, at));
  }

  void follow() {
    EXPECT_EQ(find_sponsor(true), Next::fetch_state);
    at.has_slow_link = false;
    EXPECT_EQ(on(Attendance::StateFetched{true}), Next::report);
    leave();
  }

  void become_follower() {
    at.has_slow_link = true;
    EXPECT_EQ(begin_step(2), Next::seek_sponsor);
    follow();
  }

  // The members' period is one second.
  bool stops_following(Duration cycle) {
    const Next next = on(Attendance::StepAsked{.number = 30, .cycle = cycle, .period = 1s});
    if (next != Next::exchange) return next == Next::replay;
    EXPECT_EQ(on(Attendance::Exchanged{true}), Next::report);
    leave();
    return false;
  }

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
  EXPECT_EQ(begin_step(3), Next::replay);
  EXPECT_EQ(replay({}), Next::replay);
  EXPECT_EQ(peer.state(), State::catching_up);
  EXPECT_FALSE(peer.note({}, at));
  draw_level(7);
  EXPECT_TRUE(make_step(8).serves);
}

TEST_F(Attending, AStepWithoutMostMembersPutsAPeerInDoubt) {
  EXPECT_FALSE(make_step(2, 2).shares_result);
  ask_in_vain(3);
  EXPECT_TRUE(end_step(3).shares_result);
  EXPECT_EQ(begin_step(4), Next::rounds);
}

// The members have moved on to another fragment while it asked, so the step came back.
TEST_F(Attending, APeerThatHasAskedInVainGoesStraightToItsNextStep) {
  ask_in_vain(10);
  leave();
  EXPECT_EQ(begin_step(12), Next::rounds);
  leave();
  at.now += 2s;
  EXPECT_EQ(begin_step(50), Next::replay);
}

TEST_F(Attending, APeerWithoutCompanyAsksNobody) {
  at.has_company = false;
  EXPECT_EQ(begin_step(5), Next::rounds);
}

TEST_F(Attending, AStepUnderWayIsNotAMissedOne) {
  EXPECT_EQ(begin_step(2), Next::rounds);
  EXPECT_EQ(begin_step(3), Next::rounds);
}

TEST_F(Attending, ADetourOverlapsWithNoStep) {
  EXPECT_EQ(begin_step(2), Next::rounds);
  EXPECT_EQ(begin_step(5), Next::back_when_idle);
  end_step(2);

  EXPECT_EQ(begin_step(5), Next::replay);
  EXPECT_EQ(begin_step(4), Next::back_when_idle);
  draw_level(5);
  EXPECT_EQ(on(Attendance::StepAsked{.number = 6, .overlaps = true}), Next::back);
  EXPECT_EQ(begin_step(6), Next::rounds);
  EXPECT_EQ(on(Attendance::StepAsked{.number = 7, .overlaps = true}), Next::rounds);
}

TEST_F(Attending, OnlyAProvenReplicaIsServed) {
  EXPECT_FALSE(make_step(2, 4, /*differs=*/true).serves);
  EXPECT_FALSE(make_step(3).serves);
  EXPECT_TRUE(make_step(4).serves);  // both fragments have been compared
}

// A replay from that step would have to download the fragments that it did not compare.
TEST_F(Attending, OneCommonStepGivesNoNewBase) {
  make_step(2, 1);
  ask_in_vain(3);
  end_step(3);
  EXPECT_EQ(peer.unproven_from(), 2U);
  make_step(4);
  EXPECT_EQ(peer.unproven_from(), std::nullopt);
}

TEST_F(Attending, ASponsorThatIsApartForAPeriodDismissesItsFollower) {
  EXPECT_TRUE(make_step(2, 1).keeps_follower);
  for (const std::uint64_t step : {3U, 4U}) {
    ask_in_vain(step);
    EXPECT_EQ(end_step(step, 1).keeps_follower, step == 3);
  }
}

TEST_F(Attending, ASlowLinkLeavesTheRoundsWithoutAReplay) {
  become_follower();
  EXPECT_EQ(peer.state(), State::following);
  EXPECT_EQ(begin_step(3), Next::exchange);
}

TEST_F(Attending, APeerWithoutASponsorStaysInTheRoundsForAWhile) {
  at.has_slow_link = true;
  EXPECT_EQ(begin_step(2), Next::seek_sponsor);
  EXPECT_EQ(find_sponsor(false), Next::rounds);
  end_step(2);

  at.now += 9s;
  EXPECT_FALSE(make_step(3).serves);
  at.now += 1s;
  EXPECT_EQ(begin_step(4), Next::seek_sponsor);
  for (const Next next : {Next::seek_sponsor, Next::seek_sponsor, Next::report}) {
    EXPECT_EQ(find_sponsor(true), Next::fetch_state);
    EXPECT_EQ(on(Attendance::StateFetched{false}), next);
  }
}

// As after a freeze, when the others have closed their links.
TEST_F(Attending, APeerThatCouldAskNobodySeeksASponsorAgain) {
  at.has_slow_link = true;
  EXPECT_EQ(begin_step(2), Next::seek_sponsor);
  at.has_company = false;
  EXPECT_EQ(find_sponsor(false), Next::rounds);
  end_step(2, 0);
  at.has_company = true;
  EXPECT_EQ(begin_step(3), Next::seek_sponsor);
}

TEST_F(Attending, AReplayWaitsForADonorOnlyOnceItHasBegun) {
  come_near();
  const Attendance::Replayed lost{.has_donor = false, .waits_for_donor = true};
  EXPECT_EQ(replay(lost), Next::listen);
  at.now += 9s;
  EXPECT_EQ(replay(lost), Next::listen);
  at.now += 1s;
  EXPECT_EQ(replay(lost), Next::report);
  leave();
  ask_in_vain(20);
}

TEST_F(Attending, AReplayEndsAtTheStepAfterWhichTheMembersWait) {
  come_near();
  EXPECT_EQ(replay({.step = 12}), Next::listen);
  EXPECT_EQ(replay({.step = 12, .goal = 13}), Next::listen);
  EXPECT_EQ(replay({.step = 13, .goal = 13}), Next::take_replay);
}

TEST_F(Attending, ALevelPeerJoinsMembersThatDoNotWait) {
  come_near();
  at.now += 1500ms;
  EXPECT_EQ(replay({.step = 12}), Next::listen);
  at.now += 1s;
  EXPECT_EQ(replay({.step = 14}), Next::take_replay);
  leave();
  EXPECT_EQ(begin_step(20), Next::rounds);  // in doubt, but it stays
}

TEST_F(Attending, APeerThatCannotDrawLevelSeeksASponsor) {
  come_near();
  at.now += 3s;
  EXPECT_EQ(replay({.goal = 13}), Next::listen);  // its goal has not moved yet
  at.now += 6s;
  EXPECT_EQ(replay({.sought = 5s, .goal = 20}), Next::listen);  // that time does not count
  at.now += 100ms;
  EXPECT_EQ(replay({.goal = 20}), Next::seek_sponsor);
}

TEST_F(Attending, AFollowerReturnsWhenItsLinkIsFastEnough) {
  become_follower();
  at.now += 15s;
  EXPECT_FALSE(stops_following(0s));  // not measured yet
  EXPECT_FALSE(stops_following(2s));
  EXPECT_TRUE(stops_following(1900ms));

  draw_level(30);
  EXPECT_EQ(peer.state(), State::member);
}

TEST_F(Attending, AFollowerWaitsTwiceAsLongAfterEachTrial) {
  become_follower();
  for (const Duration wait : {15s, 30s, 60s}) {
    at.now += wait - 1ms;
    EXPECT_FALSE(stops_following(1s));
    at.now += 1ms;
    EXPECT_TRUE(stops_following(1s));
    EXPECT_EQ(replay({.pace = Attendance::Pace::hopeless}), Next::seek_sponsor);
    follow();
  }
}

TEST_F(Attending, AFollowerThatLosesItsSponsorSeeksAnother) {
  become_follower();
  EXPECT_EQ(begin_step(3), Next::exchange);
  EXPECT_EQ(on(Attendance::Exchanged{false}), Next::seek_sponsor);
  EXPECT_EQ(find_sponsor(false), Next::report);
  EXPECT_EQ(peer.state(), State::member);
}

TEST_F(Attending, AFollowerIsNoFasterThanTheMembers) {
  at.newest_step = 4;
  EXPECT_FALSE(Attendance::skips_exchange(4, true, at));
  EXPECT_TRUE(Attendance::skips_exchange(5, true, at));
  EXPECT_FALSE(Attendance::skips_exchange(5, /*is_linked=*/false, at));
  EXPECT_EQ(peer.shortest_exchange(3s), 3s);  // two fragments in two periods
}

TEST_F(Attending, ANewcomerWithoutLinksWaitsForThemBeforeItGivesUpTheReplay) {
  at.newest_step = 10;
  EXPECT_EQ(on(Attendance::Started{.is_linked = false}), Next::replay);
  EXPECT_EQ(replay({.has_donor = false}), Next::replay);
  at.now += 2s;
  EXPECT_EQ(replay({.has_donor = false}), Next::rounds);
}

TEST_F(Attending, NoDetourBeginsAtTheEndOfTheRun) {
  at.newest_step = 100;
  at.has_slow_link = true;
  EXPECT_EQ(on(Attendance::Started()), Next::back);
  EXPECT_EQ(begin_step(100), Next::rounds);
}

TEST_F(Attending, APeerThatIsOutsideAtTheEndStaysOutside) {
  come_near();
  at.newest_step = 100;
  EXPECT_EQ(replay({}), Next::report);
  leave();
  EXPECT_EQ(peer.state(), State::catching_up);
  EXPECT_EQ(on(Attendance::StepAsked{.number = 100, .is_periodic = false}), Next::rounds);
}

TEST_F(Attending, ALatePeerIsExpectedForAWhileAfterAClosingStep) {
  at.now += 60s;
  peer.closing_step_ended(at.now);
  EXPECT_TRUE(peer.expects_late_peer(at.now + 14s));
  EXPECT_FALSE(peer.expects_late_peer(at.now + 15s));
}

}  // namespace
}  // namespace moshpit
