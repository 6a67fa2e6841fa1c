#include "auto/own_change.hpp"

#include <gtest/gtest.h>

#include "auto/host_pass.hpp"
#include "base/norms.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

void pass_over(OwnChange& change, const WeightMemory& weights, const PassOrder& order) {
  change.end_pass(order, pass_on_host(change.begin_pass(order), weights));
}

class OwnChangeTest : public ::testing::Test {
 protected:
  static constexpr std::size_t size = 600;

  void train(float move) {
    for (float& weight : weights) weight += move * static_cast<float>(1 + random.normal());
    change.local_step_ended();
  }
  void pass(PassOrder::Kind kind) {
    const std::span all(weights);
    pass_over(change, WeightMemory::of_floats({all.first(100), all.subspan(100)}),
              {kind, Codec::int1, ++seed});
  }
  PackedWork send() {
    pass(PassOrder::Kind::pack);
    return change.take_work().value();
  }
  // The mean is this peer's own work.
  void average(const PackedWork& work, Merge merge = {}) {
    for (std::size_t i = 0; i < shapes.size(); ++i) {
      const PackedChunk& chunk = work.change.chunks[i];
      add_packed({}, {chunk.codec, chunk.bytes.view(), 1},
                 std::span(anchor).subspan(shapes[i].tensors.first, shapes[i].elements));
    }
    change.step_ended(anchor, work.change, merge);
  }

  // Each is the value of all weights, with an anchor of 0.
  struct LateMean {
    float sent = 0;
    float now = 0;
    float mean = 0;
  };
  // How far a pull of 0.5 moves the weights.
  float pull_after(LateMean values) {
    OwnChange late({0, size}, shapes, std::vector<float>(size));
    std::ranges::fill(weights, values.sent);
    pass_over(late, WeightMemory::of_floats({weights}), {PassOrder::Kind::pack, Codec::int8});
    const PackedWork work = late.take_work().value();
    std::ranges::fill(weights, values.now);
    late.step_ended(std::vector(size, values.mean), work.change, {0.5, 0});
    pass_over(late, WeightMemory::of_floats({weights}), {});
    return weights[0] - values.now;
  }

  std::vector<ChunkShape> shapes = chunk_shapes(size, {});
  std::vector<float> weights = std::vector<float>(size);
  std::vector<float> anchor = weights;
  OwnChange change{{0, size}, shapes, anchor};
  Random random{1};
  std::uint32_t seed = 0;
};

TEST_F(OwnChangeTest, WhatPackingLeavesOutStaysInTheWeightsAndIsSentLater) {
  train(1);
  const std::vector<float> trained = weights;
  for (int turn = 0; turn < 20; ++turn) average(send());
  pass(PassOrder::Kind::apply);
  EXPECT_LT(distance_between(weights, trained), 1e-3);
  EXPECT_LT(distance_between(anchor, trained), 1e-2);
}

TEST_F(OwnChangeTest, WorkThatIsUnderWayIsNotPackedAgain) {
  train(1);
  const PackedWork first = send();
  pass(PassOrder::Kind::pack);
  average(first);
  average(change.take_work().value());
  EXPECT_LT(distance_between(anchor, weights), 0.45 * norm_of(weights));
}

TEST_F(OwnChangeTest, AMeanKeepsItsLeadBesideAMerge) {
  std::ranges::fill(weights, 1);
  pass_over(change, WeightMemory::of_floats({weights}), {PassOrder::Kind::pack, Codec::int8});
  const PackedWork work = change.take_work().value();
  change.anchor_jumped(std::vector(size, 10.0F));
  change.step_ended(std::vector(size, 11.0F), work.change, {0.5, 0.75}, work.change);
  pass(PassOrder::Kind::apply);
  EXPECT_NEAR(weights[0], 11.75, 0.05);
  change.anchor_jumped(std::vector(size, 21.0F));
  pass(PassOrder::Kind::apply);
  EXPECT_NEAR(weights[0], 21.75, 0.05);
}

TEST_F(OwnChangeTest, AFailedStepLosesNothing) {
  train(1);
  const std::vector<float> trained = weights;
  send();
  change.step_failed();
  EXPECT_FALSE(change.has_news());
  average(change.take_work().value());
  pass(PassOrder::Kind::apply);
  EXPECT_LT(distance_between(weights, trained), 1e-3);
}

// A change of zero would take back the peers that have packed the chunk again.
TEST_F(OwnChangeTest, AChunkThatFailedIsInTheNextTurnWithoutAnotherPass) {
  ASSERT_GT(shapes.size(), 1U);
  train(1);
  const Packed sent = send().change;
  Packed taken = sent;
  taken.chunks[0] = {};
  change.step_ended(anchor, taken, {});
  EXPECT_FALSE(change.has_work_in(Codec::int1));
  const PackedWork next = change.take_work().value();
  EXPECT_TRUE(std::ranges::equal(next.change.chunks[0].bytes.view(), sent.chunks[0].bytes.view()));
  average(next);
  EXPECT_EQ(norm_of(std::span(anchor).subspan(shapes[0].elements)), 0);
}

TEST_F(OwnChangeTest, TheLeadFollowsTheMeanAndIsNoFreshWork) {
  train(1);
  std::vector<float> expected = weights;
  average(send(), {0.6, 0.5});
  for (std::size_t i = 0; i < size; ++i) expected[i] += anchor[i] / 2;
  const PackedWork next = send();
  EXPECT_LT(distance_between(weights, expected), 1e-3);
  EXPECT_LT(norm_of(next.fresh), 1e-3);
}

TEST_F(OwnChangeTest, ThePullTakesAPartOfTheWayToTheMean) {
  std::ranges::fill(anchor, 10.0F);
  change.step_ended(anchor, {}, {0.6, 0});
  pass(PassOrder::Kind::apply);
  EXPECT_NEAR(weights[0], 6, 1e-5);
}

TEST_F(OwnChangeTest, ThePullShrinksByTheShareThatThePeerHasUndone) {
  EXPECT_NEAR(pull_after({.sent = 8, .now = 8, .mean = 2}), -3, 0.1);
  EXPECT_NEAR(pull_after({.sent = 8, .now = 4, .mean = 2}), -1.5, 0.1);
  EXPECT_NEAR(pull_after({.sent = 8, .now = -8, .mean = 2}), 0, 0.1);
}

TEST_F(OwnChangeTest, ThePullsOfPeersThatGoOnCancel) {
  EXPECT_NEAR(pull_after({.sent = 2, .now = 6, .mean = 4}), 1, 0.1);
  EXPECT_NEAR(pull_after({.sent = 6, .now = 10, .mean = 4}), -1, 0.1);
}

// Weights that stayed behind would take the whole fleet back with their next change.
TEST_F(OwnChangeTest, APeerThatHasUndoneItsChangeStillTakesTheMeansOfItsPause) {
  train(0.01F);
  const PackedWork work = send();
  for (float& weight : weights) weight = -weight;
  change.step_ended(std::vector<float>(size, 1), work.change, {0.5, 0});
  for (int turn = 2; turn <= 10; ++turn) {
    change.step_ended(std::vector(size, static_cast<float>(turn)), {}, {});
  }
  pass(PassOrder::Kind::apply);
  EXPECT_NEAR(weights[0], 9, 0.1);
}

TEST_F(OwnChangeTest, ARepairKeepsTheWorkAndGetsNoLead) {
  train(1);
  std::vector<float> expected = weights;
  const PackedWork work = send();
  std::ranges::fill(anchor, 10.0F);
  change.anchor_jumped(anchor);
  average(work, {0.6, 0.5});
  pass(PassOrder::Kind::apply);
  for (float& weight : expected) weight += 10;
  EXPECT_LT(distance_between(weights, expected), 1e-3);
}

}  // namespace
}  // namespace moshpit
