// What a peer has missed when others are ahead of it, and what its state weighs then.
#include "train/run_pace.hpp"

#include <gtest/gtest.h>

#include "test/support/training_test_trainee.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

constexpr Duration step_takes = 10s;
constexpr double samples = 4;

// A peer that has made eight steps with another one.
class Companion {
 public:
  explicit Companion(TrainingMode mode) : trainee_(plan_with_state_at(mode)) {
    for (int step = 0; step < 8; ++step) {
      const StepRequest request = begin(0, step_takes);
      trainee_.training.settle(average({request, request}).front());
    }
  }

  void go_on_alone(int steps) {
    for (int step = 0; step < steps; ++step) {
      trainee_.training.settle(alone(begin(0, step_takes)));
    }
  }

  // Of its state, so long after its latest step, when it hears that others are at this one.
  double weight_at(std::uint64_t newest_step, Duration after) {
    return begin(newest_step, after).weight;
  }

  // Where it is when it has left before a step that others are two ahead of.
  std::uint64_t step_after_leaving() {
    begin(trainee_.training.steps_begun() + 2, step_takes / 2);
    trainee_.training.abandon();
    return trainee_.training.steps_begun();
  }

  static constexpr std::uint64_t next_state = 200;

 private:
  static RunPlan plan_with_state_at(TrainingMode mode) {
    RunPlan plan = plan_with(mode);
    plan.state_every = next_state;
    return plan;
  }

  StepRequest begin(std::uint64_t newest_step, Duration after) {
    now_ += after;
    trainee_.training.add_batch(samples);
    return trainee_.training.begin({newest_step, true, now_});
  }

  Trainee trainee_;
  Time now_ = start;
};

double full_weight(TrainingMode mode) {
  return mode == TrainingMode::moshpit_sgd ? samples + 1 : 1;
}

// Else two fast machines would undo what eight slower ones did while a line was cut.
TEST(RunPace, WhoWentOnWithOthersMeetsAFasterSideAsAnEqual) {
  for (const TrainingMode mode : all_modes) {
    EXPECT_EQ(Companion(mode).weight_at(Companion::next_state, step_takes), full_weight(mode));
  }
}

TEST(RunPace, WhoSleptOrWasAloneBringsNextToNothing) {
  for (const TrainingMode mode : all_modes) {
    Companion asleep(mode);
    EXPECT_LT(asleep.weight_at(Companion::next_state, 192 * step_takes), full_weight(mode) / 10);
    Companion cut_off(mode);
    cut_off.go_on_alone(5);
    EXPECT_LT(cut_off.weight_at(Companion::next_state, step_takes), full_weight(mode) / 10);
  }
}

// A checkpoint would else say that it made steps of which it has nothing.
TEST(RunPace, WhatCountsAsMadeDoesSoWithItsStepOnly) {
  for (const TrainingMode mode : all_modes) EXPECT_EQ(Companion(mode).step_after_leaving(), 8u);
}

RunPace after_eight_steps() {
  RunPace pace(start);
  for (int step = 1; step <= 8; ++step) {
    pace.begin(start + step * step_takes, 0);
    pace.met_others();
  }
  return pace;
}

TEST(RunPace, WhatComesTooFastForThisSideIsNotMissed) {
  const RunPace pace = after_eight_steps();
  const auto missed = [&](std::uint64_t passed, Duration after) {
    return RunPace(pace).begin(pace.began() + after, passed);
  };
  EXPECT_EQ(missed(1, step_takes / 2), 0u);
  EXPECT_EQ(missed(1, 2 * step_takes), 1u);
  EXPECT_EQ(missed(400, step_takes), 0u);
  EXPECT_EQ(missed(400, 50 * step_takes), 400u) << "the run may be faster without it";
}

// It comes to every third step, and has missed two each time.
TEST(RunPace, ASlowDeviceMissesSteps) {
  RunPace pace(start);
  for (int step = 1; step <= 20; ++step) {
    EXPECT_EQ(pace.begin(start + 3 * step * step_takes, 2), 2u);
    pace.met_others();
  }
}

}  // namespace
}  // namespace moshpit
