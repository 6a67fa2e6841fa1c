#include "train/model_check.hpp"

#include <gtest/gtest.h>
#include <string>
#include <vector>

#include "test/support/training_test_model.hpp"

namespace moshpit {
namespace {

TEST(ModelCheck, AnotherLayoutIsRefusedWithItsFirstDifference) {
  TestModel model;
  TrainedModel trained = model.trained();
  trained.layout = "a [2]\nb [3]";
  const RunPlan plan = plan_for(trained, TrainingMode::outer);
  EXPECT_TRUE(fit_to_plan(plan, trained).ok());
  trained.layout = "a [2]\nc [3]";
  const std::string message = fit_to_plan(plan, trained).error().message();
  EXPECT_TRUE(message.starts_with("This model has 'c [3]' where the run's has 'b [3]'")) << message;
}

TEST(ModelCheck, FragmentsDoNotSplitMomentsThatAreAveraged) {
  TestModel model;
  TrainedModel trained = model.trained();
  std::vector<float> moments(2 * TestModel::size);
  trained.optimizer_state = moments;
  trained.divides_by_state = true;
  for (const TrainingMode mode : {TrainingMode::moshpit_sgd, TrainingMode::outer}) {
    RunPlan plan = plan_for(trained, mode);
    plan.fragments = 2;
    EXPECT_EQ(fit_to_plan(plan, trained).ok(), mode == TrainingMode::outer);
  }
}

TEST(ModelCheck, AnAxisOfTheSecondMomentsMustFit) {
  TestModel model;
  TrainedModel trained = model.trained();
  const RunPlan plan = plan_for(trained, TrainingMode::automatic);
  std::vector<float> summary(3);
  const auto fits = [&](SecondMoments::Axis axis) {
    trained.second_moments = {summary, [] {}, [] {}, {axis}};
    return fit_to_plan(plan, trained).ok();
  };
  EXPECT_TRUE(fits({1, 4, 1, 2, 2}));
  EXPECT_FALSE(fits({1, 4, 2, 2, 2}));
  EXPECT_FALSE(fits({TestModel::size - 3, 4, 1, 2, 2}));
  EXPECT_FALSE(fits({1, 4, 1, 2, 3}));
  EXPECT_FALSE(fits({1, 4, 1, 0, 1}));
}

TEST(ModelCheck, AModelThatIsRearrangedKeepsTheCallersOptimizerStep) {
  TestModel model;
  const RunPlan plan = plan_for(model.trained(), TrainingMode::outer);
  TrainedModel trained = model.trained();
  trained.layout = "a [5]";
  trained.arranged_as = [&](const std::string&) -> Result<TrainedModel> { return model.trained(); };
  bool is_wrapped = false;
  trained.optimizer_step = [&] { is_wrapped = true; };
  const TrainedModel fitted = fit_to_plan(plan, trained).value();
  EXPECT_EQ(fitted.layout, "");
  fitted.optimizer_step();
  EXPECT_TRUE(is_wrapped);
}

}  // namespace
}  // namespace moshpit
