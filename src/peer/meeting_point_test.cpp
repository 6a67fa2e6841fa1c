#include "peer/meeting_point.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// A meeting point, and visitors that are numbered. A greater number wins a tie.
class MeetingPointTest : public testing::Test {
 public:
  static Contact visitor(int number, bool is_reachable = true) {
    Contact contact;
    contact.id.bytes[0] = static_cast<std::byte>(number);
    if (is_reachable) contact.addresses = {{"host", 1}};
    return contact;
  }
  static CheckIn candidate(std::uint64_t step = 0) {
    return {.role = VisitorRole::candidate, .checkpoint_step = step};
  }
  CheckInAnswer at(Duration time, int number, const CheckIn& said) {
    return point.check_in(visitor(number), said, Time() + time);
  }

  const CheckIn member{.role = VisitorRole::member};
  MeetingPoint point;
};

TEST_F(MeetingPointTest, TheGatheringBeginsWithTheFirstCandidate) {
  EXPECT_FALSE(at(1h, 1, candidate()).may_start);
  EXPECT_FALSE(at(1h + 4s, 1, candidate()).may_start);
  EXPECT_TRUE(at(1h + 5s, 1, candidate()).may_start);
}

TEST_F(MeetingPointTest, NobodyStartsARunAgainThatIsComplete) {
  at(0s, 1, {.role = VisitorRole::member, .errand = 7, .has_completed = true});
  const CheckIn same{.role = VisitorRole::candidate, .checkpoint_step = 9, .errand = 7};
  const CheckIn longer{.role = VisitorRole::candidate, .plan_digest = 8, .errand = 8};
  EXPECT_EQ(at(1h, 2, same).bar, StartBar::completed);
  at(1h, 3, longer);
  EXPECT_FALSE(at(1h + 5s, 2, same).may_start);
  EXPECT_TRUE(at(1h + 5s, 3, longer).may_start);
}

TEST_F(MeetingPointTest, AKeeperAwaitsEachRunsFinalModelOnce) {
  const CheckIn done{.role = VisitorRole::member, .has_completed = true};
  EXPECT_FALSE(at(0s, 1, done).awaits_final_model);
  point.keep_final_models();
  for (const Duration began : {1h, 2h}) {
    EXPECT_FALSE(at(began, 1, member).awaits_final_model);
    EXPECT_TRUE(at(began + 1s, 1, done).awaits_final_model);
    point.stop_awaiting();
    EXPECT_FALSE(at(began + 2s, 2, member).awaits_final_model);
    EXPECT_FALSE(at(began + 3s, 2, done).awaits_final_model);
  }
}

TEST_F(MeetingPointTest, GuestsWithAnotherPlanMustOutnumberTheLastRun) {
  for (const int number : {1, 2}) at(0s, number, {.role = VisitorRole::member, .errand = 7});
  CheckIn odd{.role = VisitorRole::candidate, .plan_digest = 8, .errand = 8, .is_unvouched = true};
  for (const int number : {3, 4}) EXPECT_EQ(at(1h, number, odd).bar, StartBar::other_plan);
  EXPECT_FALSE(at(1h + 5s, 4, odd).may_start);
  EXPECT_TRUE(at(1h + 5s, 5, odd).may_start);
  odd.is_unvouched = false;
  EXPECT_EQ(at(2h, 6, odd).bar, StartBar::none);
}

TEST_F(MeetingPointTest, TheNewestCheckpointWins) {
  at(0s, 3, candidate(10));
  at(4s, 1, candidate(11));
  EXPECT_FALSE(at(5s, 3, candidate(10)).may_start);
  EXPECT_TRUE(at(5s, 1, candidate(11)).may_start);
}

TEST_F(MeetingPointTest, ThePlanOfTheMajorityWinsAndThenAReachablePeer) {
  CheckIn odd = candidate();
  odd.plan_digest = 7;
  odd.supporters = at(0s, 9, odd).supporters;
  CheckIn usual = candidate();
  point.check_in(visitor(2, false), usual, Time());
  usual.supporters = at(0s, 1, usual).supporters;
  EXPECT_EQ(odd.supporters, 1u);
  EXPECT_EQ(usual.supporters, 2u);
  at(1s, 1, usual);
  EXPECT_FALSE(at(5s, 9, odd).may_start);
  EXPECT_FALSE(point.check_in(visitor(2, false), usual, Time() + 5s).may_start);
  EXPECT_TRUE(at(5s, 1, usual).may_start);
}

TEST_F(MeetingPointTest, ABetterCandidateWaitsUntilThePermissionIsGivenBack) {
  at(0s, 1, candidate());
  ASSERT_TRUE(at(5s, 1, candidate()).may_start);
  EXPECT_FALSE(at(6s, 2, candidate(9)).may_start);
  EXPECT_FALSE(at(6s, 1, candidate()).may_start);
  EXPECT_TRUE(at(7s, 2, candidate(9)).may_start);
}

TEST_F(MeetingPointTest, ThePermissionOfADeadCandidateExpires) {
  at(0s, 2, candidate());
  ASSERT_TRUE(at(5s, 2, candidate()).may_start);
  at(6s, 1, candidate());
  EXPECT_FALSE(at(13s, 1, candidate()).may_start);
  EXPECT_TRUE(at(14s, 1, candidate()).may_start);
}

TEST_F(MeetingPointTest, NobodyStartsWhileAMemberChecksIn) {
  at(0s, 2, candidate(9));
  at(1s, 1, member);
  const CheckInAnswer answer = at(8s, 2, candidate(9));
  EXPECT_FALSE(answer.may_start);
  EXPECT_EQ(answer.members, std::vector{visitor(1)});
  EXPECT_TRUE(at(10s, 2, candidate(9)).may_start);
}

TEST_F(MeetingPointTest, AMemberIsNamedOnlyIfItWasAliveAfterTheVisitorCame) {
  at(0s, 1, member);
  at(1s, 2, candidate());
  EXPECT_EQ(at(7s, 2, candidate()), (CheckInAnswer{.may_start = false, .supporters = 1}));
  at(7s, 1, member);
  EXPECT_EQ(at(8s, 2, candidate()).members, std::vector{visitor(1)});
}

TEST_F(MeetingPointTest, ARestartedMemberDoesNotWaitForItself) {
  at(0s, 1, member);
  at(6s, 1, member);
  EXPECT_EQ(at(7s, 1, candidate()), (CheckInAnswer{.may_start = false, .supporters = 1}));
  EXPECT_TRUE(at(12s, 1, candidate()).may_start);
}

TEST_F(MeetingPointTest, AJoinerNeitherStartsNorHoldsUpACandidate) {
  const CheckIn joiner{.role = VisitorRole::joiner, .checkpoint_step = 9};
  at(0s, 2, joiner);
  at(0s, 1, candidate());
  EXPECT_FALSE(at(5s, 2, joiner).may_start);
  EXPECT_TRUE(at(5s, 1, candidate()).may_start);
}

TEST_F(MeetingPointTest, AFewMembersAreNamedAndTheReachableOnesFirst) {
  at(0s, 20, candidate());
  at(0s, 1, member);
  for (int number = 2; number < 9; ++number) {
    point.check_in(visitor(number, false), member, Time() + 1s);
  }
  const auto named = at(2s, 20, candidate()).members;
  ASSERT_EQ(named.size(), named_members_limit);
  EXPECT_EQ(named.front(), visitor(1));
  const CheckIn of_another_plan{.role = VisitorRole::member, .plan_digest = 7};
  EXPECT_TRUE(at(2s, 21, of_another_plan).members.empty());
}

}  // namespace
}  // namespace moshpit
