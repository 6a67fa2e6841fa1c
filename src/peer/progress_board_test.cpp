#include "peer/progress_board.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

PeerId peer(int number) {
  PeerId id;
  id.bytes[0] = static_cast<std::byte>(number);
  return id;
}

const PeerId self = peer(0);
constexpr Time start{100s};

TEST(ProgressBoard, AddsWhatPeersHaveDoneAndDoSinceTheyWereHeardOf) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 100, 50}, start);
  board.hear(peer(2), WorkDone{4, 200, 0}, start);
  const auto now = board.estimate(4, start);
  EXPECT_DOUBLE_EQ(now.samples, 300);
  EXPECT_EQ(now.peers, 2u);
  const auto later = board.estimate(4, start + 4s);
  EXPECT_DOUBLE_EQ(later.samples, 500);
  EXPECT_EQ(later.left(), Duration(10s));
  EXPECT_FALSE(later.reached());
  EXPECT_EQ(later.sentence(), "500 of 1000 samples by 2 peers, 50 samples/s: 10.0 s to go");
}

// The same record read again is no newer than it was.
TEST(ProgressBoard, ARecordIsAsOldAsWhenItWasFirstHeard) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 100, 50}, start);
  board.hear(peer(1), WorkDone{4, 100, 50}, start + 2s);
  EXPECT_DOUBLE_EQ(board.estimate(4, start + 2s).samples, 200);
  board.hear(peer(1), WorkDone{4, 150, 50}, start + 2s);
  EXPECT_DOUBLE_EQ(board.estimate(4, start + 2s).samples, 150);
}

TEST(ProgressBoard, WhatWasDoneForAnEarlierStepIsNotCounted) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 900, 50}, start);
  EXPECT_DOUBLE_EQ(board.estimate(5, start + 1s).samples, 50);
}

// Steps may be shorter than the time between two records: the work of a second is done once.
TEST(ProgressBoard, WorkSinceARecordCountsTowardsOneStep) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 0, 50}, start);
  board.begin(start + 6s);
  EXPECT_DOUBLE_EQ(board.estimate(5, start + 7s).samples, 50);
  board.hear(peer(1), WorkDone{5, 60, 50}, start + 8s);
  EXPECT_DOUBLE_EQ(board.estimate(5, start + 9s).samples, 110);
}

TEST(ProgressBoard, WhoeverLeavesTakesItsWorkAlong) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 100, 50}, start);
  board.left(peer(1));
  const auto now = board.estimate(4, start + 1s);
  EXPECT_EQ(now.samples, 0);
  EXPECT_EQ(now.peers, 0u);
}

TEST(ProgressBoard, WhoIsSilentIsNotReckonedWith) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 100, 1000}, start);
  const auto late = board.estimate(4, start + 11s);
  EXPECT_EQ(late.peers, 0u);
  EXPECT_FALSE(late.reached());
  EXPECT_EQ(late.left(), std::nullopt);
  EXPECT_NE(late.sentence().find("no peer is training"), std::string::npos);
}

TEST(ProgressBoard, WhoseBatchesTakeLongIsReckonedWith) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 0, 0}, start);
  board.hear(peer(1), WorkDone{4, 60, 2}, start + 30s);
  board.hear(peer(1), WorkDone{5, 0, 2}, start + 31s);
  const auto late = board.estimate(5, start + 60s);
  EXPECT_EQ(late.peers, 1u);
  EXPECT_DOUBLE_EQ(late.samples, 58);
  EXPECT_EQ(board.estimate(5, start + 120s).peers, 0u) << "it stands still";
}

TEST(ProgressBoard, AMachineThatSleptAllNightIsNotReckonedWithForDays) {
  ProgressBoard board(1000, self);
  board.hear(peer(1), WorkDone{4, 0, 50}, start);
  board.hear(peer(1), WorkDone{4, 10, 50}, start + 8h);
  EXPECT_EQ(board.estimate(4, start + 8h + 1min).peers, 1u);
  EXPECT_EQ(board.estimate(4, start + 9h).peers, 0u);
}

TEST(ProgressBoard, NobodyEndsABatchByItsOwnWordAlone) {
  ProgressBoard board(1000, self);
  board.hear(self, WorkDone{4, 200, 0}, start);
  board.hear(peer(1), WorkDone{~std::uint64_t{0}, 1e300, 1e300}, start);
  board.hear(peer(2), WorkDone{4, 200, 0}, start);
  EXPECT_FALSE(board.estimate(4, start + 5s).reached());
  board.hear(peer(3), WorkDone{4, 200, 0}, start + 5s);
  EXPECT_TRUE(board.estimate(4, start + 5s).reached()) << "it is believed half of the batch";
}

TEST(ProgressBoard, BatchesThatAreNearlyDoneCount) {
  ProgressBoard board(32, self);
  board.hear(self, WorkDone{4, 0, 80}, start);
  for (const int other : {1, 2, 3}) board.hear(peer(other), WorkDone{4, 0, 80}, start);
  board.hear(self, WorkDone{4, 8, 80}, start + 50ms);
  EXPECT_FALSE(board.estimate(4, start + 50ms).reached());
  EXPECT_TRUE(board.estimate(4, start + 95ms).reached());
}

TEST(ProgressBoard, WhoDoesMostOfABatchKnowsWhenItIsMade) {
  ProgressBoard board(1000, self);
  board.hear(self, WorkDone{4, 900, 0}, start);
  board.hear(peer(1), WorkDone{4, 100, 0}, start);
  EXPECT_TRUE(board.estimate(4, start).reached());
}

// A pause right after a step would otherwise begin the next one without any gradient.
TEST(ProgressBoard, APeerDoesNotGuessItsOwnSamples) {
  ProgressBoard board(1000, self);
  board.hear(self, WorkDone{4, 0, 1000}, start);
  EXPECT_FALSE(board.estimate(4, start + 2s).reached());
  board.hear(self, WorkDone{4, 1000, 1000}, start + 2s);
  EXPECT_TRUE(board.estimate(4, start + 2s).reached());
}

// Its turn to look may come again an hour later.
TEST(ProgressBoard, WhoLooksNoMoreKnowsOfItsOwnWorkOnly) {
  ProgressBoard board(1000, self);
  board.hear(self, WorkDone{4, 100, 0}, start);
  board.hear(peer(1), WorkDone{4, 300, 0}, start);
  board.forget_others();
  EXPECT_DOUBLE_EQ(board.estimate(4, start).samples, 100);
  board.hear(peer(1), WorkDone{9, 300, 0}, start + 1h);
  EXPECT_EQ(board.estimate(9, start + 1h + 11s).peers, 0u) << "it has not been silent for an hour";
}

// It may have begun while the peer waited for others.
TEST(WorkSpeed, TheFirstBatchCountsOnlyUntilTheSecond) {
  WorkSpeed speed;
  speed.worked(32, 600s);
  EXPECT_GT(speed.samples_per_second(), 0);
  speed.worked(32, 1s);
  EXPECT_NEAR(speed.samples_per_second(), 32, 1e-9);
}

TEST(WorkSpeed, FollowsADeviceThatSlowsDown) {
  WorkSpeed speed;
  EXPECT_EQ(speed.samples_per_second(), 0);
  for (int i = 0; i < 50; ++i) speed.worked(32, 1s);
  EXPECT_NEAR(speed.samples_per_second(), 32, 1e-9);
  for (int i = 0; i < 50; ++i) speed.worked(32, 2s);
  EXPECT_NEAR(speed.samples_per_second(), 16, 0.2);
}

}  // namespace
}  // namespace moshpit
