// What a step is given lies where the step before had its own, and spoils nothing that is held.
#include <gtest/gtest.h>
#include <vector>

#include "test/support/training_test_trainee.hpp"

namespace moshpit {
namespace {

// With what it was given, after a batch.
Values step_alone(Trainee& trainee, Random& random) {
  trainee.work(draw_samples(4, random));
  const StepRequest request = trainee.training.begin(run_at(0));
  trainee.training.settle(failed(request));
  return request.values;
}

TEST(Training, AContributionLiesWhereTheOneBeforeDidUnlessThatIsHeld) {
  for (const TrainingMode mode : {TrainingMode::moshpit_sgd, TrainingMode::collective}) {
    Trainee trainee(plan_with(mode));
    Random random(1);
    const Values held = step_alone(trainee, random);
    const std::vector<float> as_it_was = held.copied();
    const float* const second = step_alone(trainee, random).data();
    EXPECT_EQ(held, as_it_was);
    EXPECT_NE(second, held.data());
    EXPECT_EQ(step_alone(trainee, random).data(), second);
  }
}

}  // namespace
}  // namespace moshpit
