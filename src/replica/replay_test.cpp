#include "replica/replay.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// A former member that was sent away to replay from step 10. Its neighbor has caught up already,
// and so has no log of the steps in between.
class ReturnToASite : public testing::Test {
 protected:
  static RunPlan plan() {
    RunPlan plan;
    plan.mode = TrainingMode::automatic;
    plan.elements = plan.changes = 256;
    return plan;
  }

  static RunState base() { return {10, {}, 1, {Values(std::vector<float>(256, 1))}, 10, {1}}; }

  ReturnToASite() {
    neighbor.bytes[0] = std::byte{1};
    remote.bytes[0] = std::byte{2};
    replay.set_neighbors({neighbor});
  }

  void hear_neighbor(Time now) { replay.hear(neighbor, ReplicaHead{30, 30, {3}, 1}, now); }
  void hear_remote(Time now) {
    ReplicaHead head{30, 30, {3}, 25};
    head.fingerprints = fingerprints_of(base());
    replay.hear(remote, head, now);
  }
  void expect_question(const PeerId& donor, std::optional<std::uint64_t> from_step, Time now) {
    const auto questions = replay.questions(0s, now);
    ASSERT_EQ(questions.size(), 1U);
    EXPECT_EQ(questions[0].first, donor);
    EXPECT_EQ(questions[0].second.step, from_step);
  }

  PeerId neighbor{};
  PeerId remote{};
  Time start{};
  ReplicaLayout layout{plan()};
  Replay replay{layout, {.base = base(), .members = 8}};
};

TEST_F(ReturnToASite, ResultsComeFromAMemberThatHasThem) {
  hear_remote(start);
  hear_neighbor(start);
  expect_question(remote, 10, start);
}

TEST_F(ReturnToASite, TheNeighborsEarlierAnswerStartsNoDownload) {
  hear_neighbor(start);
  EXPECT_TRUE(replay.questions(0s, start).empty());
  hear_remote(start + 200ms);
  expect_question(remote, 10, start + 200ms);
}

TEST_F(ReturnToASite, WithoutAnyLogTheNeighborSendsTheWeights) {
  hear_neighbor(start);
  EXPECT_TRUE(replay.questions(0s, start).empty());
  hear_neighbor(start + 1s);
  expect_question(neighbor, std::nullopt, start + 1s);
}

}  // namespace
}  // namespace moshpit
