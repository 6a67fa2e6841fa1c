#include "app/training/assembly.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// The steps of a run that goes on from a checkpoint were begun by another one.
TEST(Assembly, WhoeverJoinsWaitsForAsManyAsTheRunDoes) {
  RunPlan plan;
  plan.elements = 1;
  plan.members_to_begin = 3;
  const Output output(true);
  const Interrupt interrupt;
  for (const std::uint64_t steps_begun : {0u, 40u}) {
    SCOPED_TRACE(steps_begun);
    Peer first = Peer::start_run(plan, {}, steps_begun).value();
    Peer second = Peer::join_run(first.invite(), "", 0, {}).value();
    first.publish_progress(0, 0);
    Gathering all{.steps_begun = steps_begun, .patience = 0s};
    EXPECT_FALSE(has_begun(second));
    EXPECT_FALSE(wait_for_members(second, all, output, interrupt));
    first.publish_progress(1, 0);
    all.patience = 30s;
    EXPECT_TRUE(wait_for_members(second, all, output, interrupt)) << "the others train already";
    EXPECT_TRUE(has_begun(second));
  }
}

TEST(Assembly, NobodyWaitsForNobody) {
  EXPECT_EQ(whom_it_awaits(3, 2, 60s), "waiting for 1 more peer (timeout: 60 s for the next one)");
  EXPECT_EQ(whom_it_awaits(2, 2, 60s),
            "all peers have joined; waiting for them to take their places on the grid");
}

}  // namespace
}  // namespace moshpit
