#include "average/slow_members.hpp"

#include <chrono>
#include <cstddef>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

// Member 0 of six owns a slice, and so do the next `owners`. In each of three rounds, the first
// `complaints` of those tell it that it was late.
bool leaves_the_rounds(std::size_t owners, std::size_t complaints) {
  RoundReport round;
  round.members.resize(6);
  round.traffic.resize(6);
  for (std::size_t i = 1; i < round.members.size(); ++i) {
    round.members[i].bytes[0] = static_cast<std::byte>(i);
    round.traffic[i] = {
        .bytes_sent = 100, .contributed = std::chrono::seconds(1), .is_owner = i <= owners};
  }
  SlowMembers slow;
  for (round.time.step = 1; round.time.step <= 3; ++round.time.step) {
    slow.round_ended(round, false, {});
    for (std::size_t i = 1; i <= complaints; ++i) slow.hear(round.members[i], round.time);
  }
  return slow.sets_the_pace();
}

TEST(SlowMembers, APeerBelievesTwoOfSeveralOwners) {
  EXPECT_FALSE(leaves_the_rounds(3, 1));
  EXPECT_TRUE(leaves_the_rounds(3, 2));
}

TEST(SlowMembers, APeerBelievesTheOnlyOtherOwner) {
  EXPECT_FALSE(leaves_the_rounds(1, 0));
  EXPECT_TRUE(leaves_the_rounds(1, 1));
}

// The members of a site measure their LAN too, so a lone machine always seems the narrowest.
TEST(SlowMembers, BandwidthsAreNotComparedBesideASite) {
  for (const Sites& sites : {Sites(), Sites{0, 0, 0, 3}}) {
    RoundReport report;
    report.members.resize(4);
    report.traffic.resize(4);
    report.sites = sites;
    report.reducing = std::chrono::seconds(1);
    SlowMembers slow;
    for (int round = 0; round < 6; ++round) slow.round_ended(report, true, {});
    EXPECT_EQ(slow.sets_the_pace(), sites.empty());
  }
}

}  // namespace
}  // namespace moshpit
