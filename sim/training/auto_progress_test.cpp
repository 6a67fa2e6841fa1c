// What auto mode makes of gradients without noise.
#include <gtest/gtest.h>

#include "sim/training/training_trial.hpp"

namespace moshpit::sim {
namespace {

TEST(AutoProgress, LateAveragesDoNotLowerTheLearningRate) {
  TrialPlan plan = TrialPlan::draw(2, {.peers = 4, .is_auto = true});
  plan.faults.clear();
  plan.oversleeper.reset();
  plan.bulk_weight = 1e5;
  const double learnt = run_training_trial(plan, 2).batches_learnt / (4 * 160);
  EXPECT_GE(learnt, 1);
  EXPECT_LE(learnt, 1.2);
}

}  // namespace
}  // namespace moshpit::sim
