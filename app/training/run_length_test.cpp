#include "app/training/run_length.hpp"

#include <gtest/gtest.h>

#include "moshpit/trained_model.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

RunPlan plan_of(TrainingMode mode, std::uint64_t steps, Duration period_time = 0s) {
  RunPlan plan;
  plan.mode = mode;
  plan.period_time = period_time;
  plan.state_every = 5;
  plan.steps = steps_for(plan, steps);
  return plan;
}

TEST(RunLength, IsWhatWasAskedFor) {
  using enum TrainingMode;
  for (const TrainingMode mode : {moshpit_sgd, collective, outer}) {
    for (std::uint64_t periods = 1; periods < 30; ++periods) {
      const RunPlan by_steps = plan_of(mode, 16 * periods);
      EXPECT_EQ(optimizer_steps_at(by_steps, by_steps.steps - 1), 16 * periods);
      const RunPlan by_time = plan_of(mode, periods, 10s);
      EXPECT_EQ(optimizer_steps_at(by_time, by_time.steps - 1), periods);
    }
  }
}

// With one more than is done a run that is over has local steps to make, and not only its last
// averaging step.
TEST(RunLength, IsWhatMoreStepsMustExceed) {
  using enum TrainingMode;
  for (const TrainingMode mode : {moshpit_sgd, collective, outer}) {
    const RunPlan plan = plan_of(mode, 1);
    for (std::uint64_t ended = 1; ended < 30; ++ended) {
      EXPECT_GE(steps_for(plan, optimizer_steps_at(plan, ended) + 1), ended + 2);
    }
  }
}

TEST(RunLength, IsToldInTheUnitOfSteps) {
  using enum TrainingMode;
  EXPECT_EQ(how_far(plan_of(moshpit_sgd, 400), 7, 3), "local step 115 of 400");
  EXPECT_EQ(how_far(plan_of(moshpit_sgd, 400), 26, 9), "local step 400 of 400");
  EXPECT_EQ(how_far(plan_of(outer, 400), 5, 0), "local step 64 of 400") << "one was of the state";
  EXPECT_EQ(how_far(plan_of(collective, 20), 7, 3), "step 6 of 20");
  EXPECT_EQ(how_far(plan_of(moshpit_sgd, 12, 10s), 7, 3), "period 7 of 12");
  EXPECT_EQ(how_far(RunPlan(), 7, 3), "local step 115") << "it has no end";
}

}  // namespace
}  // namespace moshpit
