// Training of a model whose own memory is elsewhere, as on a GPU.
#include "train/model_memory.hpp"

#include <algorithm>
#include <functional>
#include <gtest/gtest.h>
#include <limits>
#include <map>
#include <utility>
#include <vector>

#include "test/support/training_test_trainee.hpp"

namespace moshpit {
namespace {

constexpr float nothing = std::numeric_limits<float>::quiet_NaN();

class FarModel {
 public:
  TrainedModel trained() {
    TrainedModel model = own.trained();
    for (std::span<float>* part :
         {&model.parameters, &model.gradients, &model.statistics, &model.optimizer_state}) {
      std::vector<float>& copy = copies_.emplace_back(part->size(), nothing);
      own_[copy.data()] = std::exchange(*part, copy);
    }
    model.fetch = [this](std::span<float> part) {
      travelled += part.size();
      std::ranges::copy(own_[part.data()], part.begin());
    };
    model.store = [this](std::span<const float> part) {
      travelled += part.size();
      std::ranges::copy(part, own_[part.data()].begin());
    };
    model.gradients_are_finite = [this] { return all_finite(own.gradients()); };
    return model;
  }

  // The copies are worth nothing any more.
  void forget() {
    for (auto& copy : copies_) std::ranges::fill(copy, nothing);
  }

  TestModel own;
  std::size_t travelled = 0;  // values, in either direction

 private:
  std::vector<std::vector<float>> copies_;
  std::map<const float*, std::span<float>> own_;  // by where their copies begin
};

// Steps of both kinds with work beside them, a batch that is not finite, and a state that is
// loaded. Answers with all that the model has in the end. `between` is called before each of
// Training's functions.
std::vector<float> train(TestModel& model, TrainedModel trained, TrainingMode mode,
                         const std::function<void()>& between) {
  RunPlan plan = plan_with(mode);
  plan.state_every = 2;
  plan.overlap = 4;
  Training training(plan, std::move(trained), 0, Standing::level, start);
  Random random(4);
  const auto work = [&](bool is_sound) {
    model.compute_gradients(draw_samples(6, random));
    if (!is_sound) model.gradients()[0] = nothing;
    between();
    training.add_batch(6);
    between();
  };
  for (int step = 1; step <= 8; ++step) {
    work(true);
    const StepRequest request = training.begin(run_at(0));
    work(step != 5);
    StepRequest others = request;
    others.values = std::vector<float>(request.values.size(), 0.5f);
    training.settle(average({request, others}).front());
    between();
    if (step == 4)
      training.load_state(std::vector<float>(plan.elements, 0.25f), 4, Standing::level);
  }
  between();
  std::vector<float> all = training.state();
  for (const auto* part : {&model.parameters(), &model.statistics(), &model.memory()}) {
    all.insert(all.end(), part->begin(), part->end());
  }
  return all;
}

class EachMode : public testing::TestWithParam<TrainingMode> {};
INSTANTIATE_TEST_SUITE_P(FarModel, EachMode, testing::ValuesIn(all_modes));

TEST_P(EachMode, AFarModelIsTrainedAsANearOne) {
  TestModel near;
  const std::vector<float> expected = train(near, near.trained(), GetParam(), [] {});
  FarModel far;
  EXPECT_EQ(train(far.own, far.trained(), GetParam(), [&] { far.forget(); }), expected);
  EXPECT_TRUE(all_finite(expected));
}

// A model of a billion parameters is 16 GB with Adam, and a batch takes less than a second.
TEST_P(EachMode, BetweenAveragingStepsGradientsTravelAtMost) {
  FarModel far;
  Training training(plan_with(GetParam()), far.trained(), 0, Standing::level, start);
  far.travelled = 0;
  for (int i = 0; i < 3; ++i) training.add_batch(6);
  const bool averages_gradients = GetParam() == TrainingMode::collective;
  EXPECT_EQ(far.travelled, averages_gradients ? 3 * TestModel::size : 0);
}

// The caller may be adding them up (Trainer::within_batch).
TEST(FarModel, AStepBetweenTwoPartsOfABatchLeavesTheirGradients) {
  for (const auto mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    FarModel far;
    Training training(plan_with(mode), far.trained(), 0, Standing::level, start);
    const std::vector<float> gradients(TestModel::size, 3);
    far.own.gradients() = gradients;
    training.settle(average({training.begin(run_at(0))}).front());
    EXPECT_EQ(far.own.gradients(), gradients);
  }
}

}  // namespace
}  // namespace moshpit
