#include "train/smoothed_loss.hpp"

#include <cmath>
#include <cstdint>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

// At step 120 of a run whose loss halves every 20 steps.
double loss_of_peer(std::uint64_t steps_a_batch) {
  SmoothedLoss loss;
  for (std::uint64_t position = steps_a_batch; position <= 120; position += steps_a_batch) {
    loss.add(12 * std::exp2(-static_cast<double>(position) / 20), position);
  }
  return loss.value().value_or(0);
}

TEST(SmoothedLoss, ASlowMachineReportsAboutTheLossOfAFastOne) {
  EXPECT_NEAR(loss_of_peer(4) / loss_of_peer(1), 1, 0.2);
}

TEST(SmoothedLoss, OneBatchAfterAPauseDoesNotReplaceTheOthers) {
  SmoothedLoss loss;
  for (std::uint64_t position = 1; position <= 20; ++position) loss.add(4, position);
  loss.add(0, 1000);
  EXPECT_EQ(loss.value(), 3);
}

// Of a slow machine whose loss is 0.02, after so many batches with a loss of 7.
double loss_after_hard_batches(int hard_batches) {
  SmoothedLoss loss;
  std::uint64_t position = 0;
  for (int batch = 0; batch < 20 + hard_batches; ++batch) {
    loss.add(batch < 20 ? 0.02 : 7, position += 5);
  }
  return loss.value().value_or(0);
}

TEST(SmoothedLoss, RareHardBatchesAreNoRise) {
  EXPECT_DOUBLE_EQ(loss_after_hard_batches(2), 0.02);
  EXPECT_GT(loss_after_hard_batches(3), 1);
}

}  // namespace
}  // namespace moshpit
