// Auto mode loses none of the peers' work.
#include <gtest/gtest.h>

#include "sim/training/probe_model.hpp"
#include "sim/training/training_trial.hpp"
#include "test/support/training_test_model.hpp"
#include "train/auto_training.hpp"

namespace moshpit::sim {
namespace {

TEST(AutoProgress, LateAveragesDoNotLowerTheLearningRate) {
  TrialPlan plan = TrialPlan::draw(2, {.peers = 4, .is_auto = true});
  plan.faults.clear();
  plan.speeds.clear();
  plan.oversleeper.reset();
  plan.bulk_weight = 1e5;
  const double learnt = run_training_trial(plan, 2).batches_learnt / (4 * 160);
  EXPECT_GE(learnt, 1);
  EXPECT_LE(learnt, 1.2);
}

TEST(AutoProgress, AFragmentWithoutNewWorkHasAWeightForItsLastResidual) {
  ProbeModel model(Random(1));
  RunPlan plan = plan_for(model.trained(), TrainingMode::automatic);
  plan.steps = steps_for(plan, 1);
  AutoTraining machine(plan, model.trained(), 0, {});
  machine.add_batch(8, {});
  machine.exchange_all();
  machine.settle(alone(machine.begin({})), {});
  machine.prepare_closing();
  const StepRequest last = machine.training().begin_closing({}).value();
  EXPECT_EQ(last.fragment, 0U);
  EXPECT_EQ(last.weight, 8);
}

}  // namespace
}  // namespace moshpit::sim
