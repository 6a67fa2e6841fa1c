#include "peer/seeker.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;
using Next = Seeker::Next;

void permit(Seeker& seeker, std::size_t point) {
  seeker.asks(point, Time());
  seeker.answered(point, {.may_start = true});
}

TEST(SeekerOfCheckpoints, AwaitsAHelperThatKeepsANewerOneForAMinute) {
  Seeker seeker(2);
  seeker.answered(1, {.kept = KeptCheckpoint{{.number = 9}, 7}});
  EXPECT_FALSE(seeker.keeper_of(7, 0, 9) || seeker.keeper_of(8, 0, 0) || seeker.keeper_of(7, 1, 0));
  for (const int seconds : {50, 70}) {
    seeker.asks(1, Time() + std::chrono::seconds(seconds));
    seeker.failed(1, "down");
    EXPECT_EQ(seeker.keeper_of(7, 0, 8).has_value(), seconds < 60);
  }
}

TEST(Seeker, StartsOnlyWhenEveryMeetingPointPermitsItOrIsDown) {
  Seeker seeker(3);
  permit(seeker, 0);
  seeker.failed(1, "Down.");
  EXPECT_EQ(seeker.next(Time()), Next::wait) << "the third has not been tried";
  seeker.asks(2, Time());
  seeker.answered(2, {.may_start = false});
  EXPECT_EQ(seeker.next(Time()), Next::wait);
  permit(seeker, 2);
  EXPECT_EQ(seeker.next(Time()), Next::start);
  seeker.asks(1, Time());
  EXPECT_EQ(seeker.next(Time()), Next::wait) << "the second is up again";
}

TEST(Seeker, WaitsAndSaysWhyWhileAllAreDown) {
  Seeker seeker(2);
  seeker.failed(0, "Refused.");
  EXPECT_EQ(seeker.explain(), "");
  seeker.failed(1, "Unknown name.");
  EXPECT_EQ(seeker.next(Time()), Next::wait);
  EXPECT_EQ(seeker.explain(), "Waiting for a meeting point of the invite. Refused. Unknown name.");
}

TEST(Seeker, APermissionEndsWithTimeAndWithTheNextCheckIn) {
  Seeker seeker(1);
  permit(seeker, 0);
  EXPECT_EQ(seeker.next(Time() + 3s), Next::start);
  EXPECT_EQ(seeker.next(Time() + 4s), Next::wait);
  seeker.asks(0, Time());
  EXPECT_EQ(seeker.next(Time()), Next::wait);
}

TEST(Seeker, JoinsIfAnyMeetingPointNamesAMember) {
  Seeker seeker(3);
  permit(seeker, 0);
  for (const std::size_t point : {1u, 2u}) seeker.answered(point, {.members = {Contact()}});
  EXPECT_EQ(seeker.next(Time()), Next::join);
  EXPECT_EQ(seeker.members().size(), 1u);
}

}  // namespace
}  // namespace moshpit
