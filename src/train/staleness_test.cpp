#include "train/staleness.hpp"

#include <gtest/gtest.h>

#include "test/support/training_test_model.hpp"

namespace moshpit {
namespace {

using Standing = Staleness::Standing;

constexpr Time start{std::chrono::seconds(100)};

StepRequest request_for(std::uint64_t step) {
  StepRequest request;
  request.step = step;
  request.values = {1};
  return request;
}

StepOutcome outcome_at(std::uint64_t step) {
  return average({request_for(step), request_for(step)}).front();
}

// As that of whoever slept for as long.
TEST(Staleness, AnOldStateWeighsLittle) {
  Staleness age(Standing::level, start);
  const StepUnderWay step{.number = 501, .takes_work = true, .samples = 489};
  EXPECT_EQ(age.weight(step, 1e9), 490);
  age.begin_anew(Standing::behind, 490);
  EXPECT_NEAR(age.weight(step, 1e9), 8, 1e-9);
}

// Nobody has anything newer: a newcomer that takes its state is no reason to weigh it less.
TEST(Staleness, WhoseStateIsAllThereIsWeighsAsUsual) {
  Staleness age(Standing::behind, start);
  age.begin_anew(Standing::behind, 400);
  for (std::uint64_t number = 501; number < 504; ++number) {
    const StepUnderWay step{.number = number, .takes_work = true, .samples = 7};
    StepOutcome outcome = alone(request_for(number));
    age.settle(step, outcome);
  }
  EXPECT_EQ(age.standing(), Standing::level);
  EXPECT_EQ(age.weight({.number = 504, .takes_work = true, .samples = 7}, 1e9), 8);
}

// Else one newcomer would undo half of what one that is left of the run has learnt.
TEST(Staleness, WhereAllStatesAreOldTheOldestHasTheLeastToSay) {
  const StepUnderWay step{.number = 32};
  Staleness age(Standing::behind, start);
  const double of_the_survivor = age.weight(step, 1e9);
  age.begin_anew(Standing::behind, 11);
  EXPECT_NEAR(of_the_survivor / age.weight(step, 1e9), 12, 1e-9);
  age.begin_anew(Standing::behind, 1'000'000);
  const double of_the_oldest = age.weight(step, 1e9);
  age.lose_state();
  EXPECT_GT(of_the_oldest, 1000 * age.weight(step, 1e9)) << "it is a state of the run";
}

// It began a step that the others had left behind when it met them.
TEST(Staleness, WhoComesToALaterStepOfChangesLacksTheOnesBefore) {
  Staleness age(Standing::level, start);
  age.settle({.number = 3, .what = Averaged::change, .takes_work = true}, outcome_at(4));
  EXPECT_EQ(age.standing(), Standing::behind);
  age.settle({.number = 5}, outcome_at(5));
  EXPECT_EQ(age.standing(), Standing::level);
}

}  // namespace
}  // namespace moshpit
