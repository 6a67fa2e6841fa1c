#include "match/run_clock.hpp"

#include <gtest/gtest.h>

#include "base/hash.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr Time start{};
constexpr std::uint64_t far_step = 5000;  // for a peer at the beginning
const PeerId one{sha256(as_bytes("one"))};
const PeerId other{sha256(as_bytes("other"))};

TEST(RunClock, OnlyANewerStepIsNews) {
  RunClock clock;
  EXPECT_TRUE(clock.advance(3));
  EXPECT_FALSE(clock.advance(3));
  EXPECT_FALSE(clock.advance(2));
  EXPECT_EQ(clock.newest(), 3u);
  EXPECT_TRUE(clock.advance(4));
}

TEST(RunClock, ManySmallJumpsMakeNoLargeOne) {
  RunClock clock;
  std::uint64_t step = 0;
  while (step < far_step && !clock.is_far(step + 1)) clock.advance(++step);
  EXPECT_LT(step, far_step);
  clock.come_to(step);
  EXPECT_FALSE(clock.is_far(step + 1));
}

TEST(RunClock, WhatIsKnownIsNotFar) {
  RunClock clock;
  EXPECT_TRUE(clock.is_far(far_step));
  clock.advance(far_step);
  EXPECT_FALSE(clock.is_far(far_step));
}

TEST(RunClock, AFarStepNeedsTwoWhoTellOfIt) {
  RunClock clock;
  EXPECT_FALSE(clock.is_seconded(one, far_step, start, 2));
  EXPECT_FALSE(clock.is_seconded(one, far_step, start + 1s, 2));
  EXPECT_TRUE(clock.is_seconded(other, far_step, start + 1s, 2));
}

// Each peer's messages can come in one batch, and nobody repeats the run's last step.
TEST(RunClock, StepsAfterOneThatTwoHaveToldAreNotFar) {
  RunClock clock;
  EXPECT_FALSE(clock.is_seconded(one, far_step, start, 2));
  EXPECT_FALSE(clock.is_seconded(one, far_step + 1, start, 2));
  EXPECT_TRUE(clock.is_seconded(other, far_step, start, 2));
  clock.advance(far_step);
  EXPECT_FALSE(clock.is_far(far_step + 1));
  EXPECT_TRUE(clock.is_far(2 * far_step));
}

TEST(RunClock, OrOneWhoKeepsToIt) {
  RunClock clock;
  EXPECT_FALSE(clock.is_seconded(one, far_step, start, 2));
  EXPECT_FALSE(clock.is_seconded(one, far_step - 1, start + 5s, 2)) << "it went back";
  EXPECT_FALSE(clock.is_seconded(one, far_step, start + 10s, 2));
  EXPECT_TRUE(clock.is_seconded(one, far_step + 1, start + 15s, 2));
}

TEST(RunClock, WhoKnowsOnePeerOnlyBelievesItWithinReason) {
  RunClock clock;
  EXPECT_TRUE(clock.is_seconded(one, far_step, start, 1));
  EXPECT_FALSE(clock.is_seconded(one, 1'000'000'000, start, 1));
  clock.expect_end_at(1'000'000'000);
  EXPECT_TRUE(clock.is_seconded(one, 1'000'000'000, start, 1));
}

}  // namespace
}  // namespace moshpit
