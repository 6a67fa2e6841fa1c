#include "replica/sync.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace moshpit {
namespace {

// A member with one piece, which has made steps 1 to 3.
class Syncing : public testing::Test {
 protected:
  static RunPlan plan() {
    RunPlan plan;
    plan.mode = TrainingMode::automatic;
    plan.elements = plan.changes = 256;
    return plan;
  }

  Syncing() {
    Random random(1);
    for (std::uint64_t step = 1; step <= 3; ++step) {
      std::vector<float> change(256);
      for (float& value : change) value = static_cast<float>(random.normal());
      const PackedChunk mean = pack({}, change, Codec::int1, 1).value();
      anchors.push_back(anchors.back());
      add_packed({}, {mean.codec, mean.bytes.view(), 1}, anchors.back());
      RunState replica;
      replica.step = step;
      replica.more = {Values(std::vector(anchors.back()))};
      replica.work_by_fragment = {1};
      history.add_result(step, {256, {mean}}, Time{});
      history.note(replica, std::nullopt);
    }
  }

  std::vector<float> synced(std::vector<float> held, const ReplicaQuestion& question) {
    EXPECT_TRUE(layout.apply(sync.answer(question).value(), layout.pieces()[0], held));
    return held;
  }

  ReplicaLayout layout{plan()};
  History history{plan()};
  Sync sync{layout, history};
  std::vector<std::vector<float>> anchors{std::vector<float>(256)};  // by step
};

TEST_F(Syncing, ResultsLeadToTheMembersBytes) {
  EXPECT_EQ(synced(anchors[1], {.step = 1, .results_only = true}), anchors[3]);
  EXPECT_EQ(synced(anchors[1], {.step = 1, .until = 2}), anchors[2]);
}

TEST_F(Syncing, APieceFromBeforeTheLogComesWhole) {
  history.forget_results_until(2);
  EXPECT_FALSE(sync.answer({.step = 1, .results_only = true}));
  EXPECT_EQ(synced(anchors[1], {.step = 1}), anchors[3]);
}

TEST_F(Syncing, EachDifferenceBringsWhatTheLastOneRounded) {
  sync.begin_mirror({});
  std::vector<float> held = anchors[0];
  for (int i = 0; i < 20; ++i) held = synced(held, {.holds_mirror = true});
  EXPECT_EQ(history.mirror()[0].copied(), held);
  for (std::size_t i = 0; i < held.size(); ++i) EXPECT_NEAR(held[i], anchors[3][i], 1e-3);
}

}  // namespace

}  // namespace moshpit
