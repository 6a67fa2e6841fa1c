// Trainers on real peers: what they send, and runs with fragments.
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <future>
#include <gtest/gtest.h>
#include <optional>
#include <vector>

#include "moshpit/trainer.hpp"

namespace moshpit {
namespace {

// Each step moves the parameters by a fixed pattern of its own, and its buffer is its own too.
class DriftingModel {
 public:
  static constexpr std::size_t size = 50'000;

  explicit DriftingModel(float speed) : speed_(speed) {}

  static float pattern(std::size_t i) { return std::sin(static_cast<float>(i)); }

  TrainedModel trained() {
    return {parameters_, gradients_, buffer_, {}, [this] {
              for (std::size_t i = 0; i < size; ++i) parameters_[i] -= gradients_[i];
            }};
  }
  void forward(float scale = 1) {
    for (std::size_t i = 0; i < size; ++i) gradients_[i] = scale * speed_ * pattern(i);
    buffer_[0] = speed_;
  }

  const std::vector<float>& parameters() const { return parameters_; }
  float buffer() const { return buffer_[0]; }

 private:
  float speed_;
  std::vector<float> parameters_ = std::vector<float>(size);
  std::vector<float> gradients_ = parameters_;
  std::vector<float> buffer_{0};
};

RunPlan drifting_plan(TrainingMode mode, std::uint32_t fragments) {
  RunPlan plan = plan_for(DriftingModel(0).trained(), mode);
  plan.grid = Grid::create(2, 1).value();
  plan.fragments = fragments;
  plan.period = 1'000;  // the tests end each period themselves
  plan.target_batch = 1e6;
  plan.outer_rate = 1;
  plan.outer_momentum = 0;
  return plan;
}

struct DriftingPair {
  std::array<DriftingModel, 2> models{DriftingModel(1), DriftingModel(3)};
  std::vector<Peer> peers;
  std::vector<Trainer> trainers;
};

void begin_pair(DriftingPair& pair, const RunPlan& plan) {
  pair.peers.push_back(Peer::start_run(plan, {}).value());
  pair.peers.push_back(Peer::join_run(pair.peers[0].invite(), "", 0, {}).value());
  for (std::size_t i = 0; i < 2; ++i) {
    pair.trainers.push_back(Trainer::begin(pair.peers[i], pair.models.at(i).trained()).value());
  }
}

template <class Function>
void on_both(Function function) {
  auto other = std::async(std::launch::async, function, std::size_t{1});
  function(std::size_t{0});
  other.get();
}

void step_pair(DriftingPair& pair, bool works) {
  for (std::size_t i = 0; works && i < 2; ++i) {
    pair.models.at(i).forward();
    pair.trainers[i].after_batch(1);
  }
  on_both([&](std::size_t i) { pair.trainers[i].end_period(); });
}

TEST(Streaming, ReplicasThatAgreeSendOnlyTheirBuffers) {
  for (const TrainingMode mode : {TrainingMode::outer, TrainingMode::collective}) {
    RunPlan plan = drifting_plan(mode, 1);
    plan.state_every = 2;
    DriftingPair pair;
    begin_pair(pair, plan);
    step_pair(pair, true);
    const std::uint64_t before = pair.peers[0].snapshot().bytes_sent;
    step_pair(pair, false);
    ASSERT_EQ(pair.trainers[0].steps_begun(), 2U);
    EXPECT_LT(pair.peers[0].snapshot().bytes_sent - before, DriftingModel::size);
    EXPECT_EQ(pair.models[0].buffer(), 2);
    EXPECT_EQ(pair.models[1].buffer(), 2);
  }
}

// What int4 rounds off one fragment must not be added to the next one.
TEST(Streaming, EachFragmentHasItsOwnResiduals) {
  RunPlan plan = drifting_plan(TrainingMode::outer, 2);
  plan.codec = Codec::int4;
  plan.outlier_factor = 0;
  DriftingPair pair;
  begin_pair(pair, plan);
  // Only one batch moves anything. From its step on, all contributions weigh the same.
  for (int step = 0; step < 12; ++step) {
    for (std::size_t i = 0; i < 2; ++i) {
      pair.models.at(i).forward(step == 2 ? 1 : 0);
      pair.trainers[i].after_batch(1);
    }
    step_pair(pair, false);
  }
  for (std::size_t i = 0; i < DriftingModel::size; ++i) {
    ASSERT_NEAR(pair.models[0].parameters()[i], -2 * DriftingModel::pattern(i), 0.002) << i;
  }
}

TEST(Streaming, ALatePeerAndAResumedOneEndWithTheSameModel) {
  for (const TrainingMode mode : {TrainingMode::outer, TrainingMode::moshpit_sgd}) {
    RunPlan plan = drifting_plan(mode, 3);
    plan.steps = 7;
    std::optional<Checkpoint> checkpoint;
    std::vector<float> saved;
    {
      DriftingPair first;
      begin_pair(first, plan);
      for (int step = 0; step < 4; ++step) step_pair(first, true);
      checkpoint = first.trainers[0].checkpoint();
      saved = first.models[0].parameters();
    }
    DriftingPair pair;
    pair.peers.push_back(Peer::start_run(plan, {}, checkpoint->step).value());
    pair.peers.push_back(Peer::join_run(pair.peers[0].invite(), "", 0, {}).value());
    pair.trainers.push_back(
        Trainer::resume(pair.peers[0], pair.models[0].trained(), *checkpoint).value());
    EXPECT_EQ(pair.models[0].parameters(), saved);
    pair.trainers.push_back(Trainer::begin(pair.peers[1], pair.models[1].trained()).value());
    EXPECT_NE(pair.models[1].parameters()[1], 0);
    while (!pair.trainers[0].finished()) step_pair(pair, true);
    on_both([&](std::size_t i) { EXPECT_TRUE(pair.trainers[i].finish()); });
    EXPECT_EQ(pair.models[0].parameters(), pair.models[1].parameters());
    EXPECT_LT(pair.models[0].parameters()[1], saved[1]);
  }
}

}  // namespace
}  // namespace moshpit
