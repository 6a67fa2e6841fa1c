// Peers that hold the same already have nothing to send one another, as at the end of a run.
#include <future>
#include <gtest/gtest.h>
#include <vector>

#include "moshpit/trainer.hpp"

namespace moshpit {
namespace {

constexpr std::size_t length = 100'000;

RunPlan plan_for_two() {
  RunPlan plan;
  plan.grid = Grid::create(2, 1).value();
  plan.elements = length;
  return plan;
}

struct Pair {
  Peer one;
  Peer other;
  explicit Pair(const RunPlan& plan)
      : one(Peer::start_run(plan, {}).value()),
        other(Peer::join_run(one.invite(), "", 0, {}).value()) {}
};

std::vector<StepOutcome> average(Pair& peers, StepRequest first, StepRequest second) {
  StepHandle steps[] = {peers.one.average(std::move(first)),
                        peers.other.average(std::move(second))};
  std::vector<StepOutcome> outcomes;
  for (StepHandle& step : steps) outcomes.push_back(step.wait().value());
  return outcomes;
}

TEST(Agreement, WhatAllHoldDoesNotTravel) {
  Pair peers(plan_for_two());
  const Values same(std::vector<float>(length, 0.1f));
  const StepRequest request{.values = same, .weight = 3, .content = 9};
  for (const StepOutcome& outcome : average(peers, request, request)) {
    EXPECT_EQ(outcome.values, same);
    const RoundReport& round = outcome.report.rounds.front();
    EXPECT_EQ(round.outcome, RoundOutcome::averaged);
    EXPECT_EQ(round.members.size(), 2u);
    EXPECT_EQ(round.bytes_sent + round.bytes_received, 0u);
    for (const ChunkOutcome chunk : outcome.chunks) EXPECT_EQ(chunk, ChunkOutcome::averaged);
  }
}

TEST(Agreement, WhoHoldsSomethingElseIsAveraged) {
  Pair peers(plan_for_two());
  for (const std::uint64_t other : {8u, 0u}) {
    for (const StepOutcome& outcome :
         average(peers, {.values = std::vector<float>(length, 1), .content = 9},
                 {.values = std::vector<float>(length, 3), .content = other})) {
      EXPECT_EQ(outcome.values, Values(std::vector<float>(length, 2)));
    }
  }
}

// Who weighs more goes into the next round with what all weigh on the mean.
TEST(Agreement, WhoWeighsSomethingElseIsAveraged) {
  Pair peers(plan_for_two());
  const Values same(std::vector<float>(length, 0.1f));
  for (const StepOutcome& outcome : average(peers, {.values = same, .weight = 3, .content = 9},
                                            {.values = same, .weight = 1, .content = 9})) {
    EXPECT_EQ(outcome.values, same);
    EXPECT_EQ(outcome.report.rounds.front().chunks.front().mean_weight, 2);
  }
}

// Trains towards a number that each peer has for itself.
class Pull {
 public:
  explicit Pull(float target) : target_(target), parameters_(length), gradients_(length) {}

  TrainedModel model() {
    return {parameters_, gradients_, {}, {}, [this] {
              for (std::size_t i = 0; i < length; ++i) parameters_[i] -= 0.1f * gradients_[i];
            }};
  }
  void work() {
    for (std::size_t i = 0; i < length; ++i) gradients_[i] = parameters_[i] - target_;
  }
  const std::vector<float>& parameters() const { return parameters_; }

 private:
  float target_;
  std::vector<float> parameters_;
  std::vector<float> gradients_;
};

TEST(Agreement, ARunEndsWithOneModelThatTravelsOnce) {
  RunPlan plan = plan_for_two();
  plan.period = 1;
  plan.overlap = 0;
  plan.steps = 3;
  Pair peers(plan);
  Pull models[] = {Pull(1), Pull(2)};
  const auto train = [](Peer& peer, Pull& model) {
    auto trainer = Trainer::begin(peer, model.model()).value();
    while (!trainer.finished()) {
      model.work();
      trainer.after_batch(1);
    }
    return trainer.finish().ok();
  };
  auto first = std::async(std::launch::async, [&] { return train(peers.one, models[0]); });
  EXPECT_TRUE(train(peers.other, models[1]));
  EXPECT_TRUE(first.get());
  EXPECT_EQ(models[0].parameters(), models[1].parameters());
  EXPECT_NE(models[0].parameters().front(), 0);
  // At the most a vector for each step and one for the closing, and the state at the beginning.
  EXPECT_LT(peers.one.snapshot().bytes_sent, (plan.steps + 2.5) * length * sizeof(float));
}

}  // namespace
}  // namespace moshpit
