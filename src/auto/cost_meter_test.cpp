#include "auto/cost_meter.hpp"

#include <algorithm>
#include <chrono>
#include <gtest/gtest.h>
#include <memory>

#include "base/provenance.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Periods of ten steps, with passes of 50 ms. One step of each waits for a core, and another thread
// works for 200 ms. A step needs 100 ms of the CPU, and `device` of a GPU beside that.
double lost_in_a_period(Duration waited, Duration device) {
  CostMeter meter(1);
  StepOutcome outcome;
  outcome.report.rounds.resize(1);
  outcome.review = std::make_shared<const Review>();
  CostMeter::Clocks clocks;
  for (int step = 1; step <= 100; ++step) {
    const Duration own = step % 10 == 5 ? waited : 0ms;
    meter.training_resumed(clocks);
    clocks = {clocks.now + std::max<Duration>(100ms + own, device), clocks.waited + own};
    meter.training_paused(clocks);
    const bool packs = step % 10 == 0;
    meter.exchanged(packs ? 50ms : 0ms, packs ? 1 : 0);
    if (packs) meter.step_ended(outcome, 200ms);
  }
  return meter.costs().copying;
}

TEST(CostMeter, AWaitForACoreCountsLikeAPass) {
  EXPECT_NEAR(lost_in_a_period(0ms, 0ms), 0.05, 1e-6);
  EXPECT_NEAR(lost_in_a_period(150ms, 0ms), 0.2, 1e-6);
}

TEST(CostMeter, AWaitCountsOnlyAsFarAsItDelaysTheStep) {
  EXPECT_NEAR(lost_in_a_period(150ms, 300ms), 0.05, 1e-6);
  EXPECT_NEAR(lost_in_a_period(150ms, 200ms), 0.1, 1e-6);
}

TEST(CostMeter, AveragingIsNotBlamedForMoreThanItsOwnWork) {
  EXPECT_NEAR(lost_in_a_period(900ms, 0ms), 0.25, 1e-6);
}

}  // namespace
}  // namespace moshpit
