#include "app/training/local_batches.hpp"

#include <chrono>
#include <cstdint>
#include <ctime>
#include <gtest/gtest.h>
#include <vector>

#include "test/support/test_learner.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// Computes a batch of four examples, one at a time. False if it was cut short.
bool compute(Peer& peer, OneNumber& learner, double effort) {
  Trainer trainer = Trainer::begin(peer, learner.trained(TrainingMode::moshpit_sgd)).value();
  TrainingOptions options;
  options.batch = 4;
  options.micro_batch = 1;
  options.effort = effort;
  const Assignment assignment{&learner, {}, {}};
  const Output output(true);
  const Interrupt interrupt;
  LocalBatches batches(peer, assignment, options, trainer, output, interrupt);
  return batches.compute([](const StepReport&) {}).has_value();
}

// Of this thread, so far.
std::chrono::nanoseconds processor_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

void compute_for(std::chrono::nanoseconds duration) {
  const auto began = processor_time();
  while (processor_time() - began < duration) {
  }
}

Peer only_one(std::uint64_t steps = 0) {
  RunPlan plan;
  plan.elements = 1;
  plan.steps = steps;
  return Peer::start_run(plan, {}).value();
}

TEST(LocalBatches, NobodyWaitsForTheRestOfABatchWhenTheRunIsOver) {
  Peer peer = only_one();
  int examples = 0;
  OneNumber learner([&] {
    if (++examples == 2) peer.leave();  // which is an end, too
  });
  EXPECT_FALSE(compute(peer, learner, 1));
  EXPECT_EQ(examples, 2);
}

// Or whoever computes for long would hear of nobody until it rests for long.
TEST(LocalBatches, ThereIsARestAfterEachPart) {
  Peer peer = only_one();
  std::vector<Clock::time_point> began{Clock::now()};
  OneNumber learner([&] {
    began.push_back(Clock::now());
    compute_for(2ms);
  });
  EXPECT_TRUE(compute(peer, learner, 0.1));
  EXPECT_GE(began[2] - began[0], 20ms);
}

// They would close without it.
TEST(LocalBatches, ARestEndsWhenTheOthersCallToTheLastStep) {
  Peer peer = only_one(2);
  OneNumber learner([&] {
    compute_for(2ms);
    peer.meet(2, 0s);
  });
  // A whole rest would take more than five hours.
  EXPECT_FALSE(compute(peer, learner, 1e-7)) << "there is no time for the rest of the batch";
}

}  // namespace
}  // namespace moshpit
