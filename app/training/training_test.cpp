#include "app/training/training.hpp"

#include <filesystem>
#include <future>
#include <gtest/gtest.h>
#include <limits>
#include <optional>
#include <utility>

#include "app/training/assembly.hpp"
#include "test/support/test_learner.hpp"

namespace moshpit {
namespace {

// What it has of the run is all that is left, and nobody else may come for long.
TEST(Training, WhoeverComesLateGoesOnAloneWhenTheOthersHaveLeftMeanwhile) {
  const Interrupt interrupt;
  const Output output(true);
  const TrainingOptions options;
  RunPlan plan;
  plan.elements = 1;
  plan.members_to_begin = 2;
  std::optional<Peer> other = Peer::start_run(plan, {}).value();
  Peer late = Peer::join_run(other->invite(), "", 0, {}).value();
  bool trains = false;
  const auto example = [&] {
    trains = true;
    late.leave();  // which is an end, too
  };
  OneNumber learner(example, [&] { other.reset(); });
  Assignment work{&learner, {}, {}};
  work.from = Trainer::begin(*other, learner.trained(plan.mode)).value().checkpoint();
  other->publish_progress(1, 0);
  while (!has_begun(late)) continue;  // each look takes a question to the other one
  Isolation isolation(late, output);
  const auto train_late = [&] {
    return train(late, std::move(work), options, isolation, output, interrupt);
  };
  std::async(std::launch::async, train_late).wait();  // it lowers the priority of its thread
  EXPECT_TRUE(trains);
}

TEST(Training, AFailedLastAveragingStepIsAnErrorWithItsMessage) {
  const Interrupt interrupt;
  const Output output(true);
  const TrainingOptions options;
  RunPlan plan;
  plan.elements = 1;
  Peer peer = Peer::start_run(plan, {}).value();
  OneNumber learner([&peer] { peer.leave(); });
  Isolation isolation(peer, output);
  const auto train_alone = [&] {
    return train(peer, {&learner, {}, {}}, options, isolation, output, interrupt);
  };
  testing::internal::CaptureStderr();
  EXPECT_EQ(std::async(std::launch::async, train_alone).get(), 1);
  EXPECT_NE(testing::internal::GetCapturedStderr().find("left the run"), std::string::npos);
}

// One spoilt batch, whose loss is no number, says nothing of where the training has come to.
TEST(Training, WhatTheTestFindsSoundIsKeptThoughItHadDivergedLately) {
  const Interrupt interrupt;
  const Output output(true);
  TrainingOptions options;
  options.checkpoints = testing::TempDir() + "moshpit_diverged_lately";
  std::filesystem::remove_all(options.checkpoints);
  OneNumber learner([] {});
  learner.loss = std::numeric_limits<double>::quiet_NaN();
  RunPlan plan = plan_for(learner.trained(TrainingMode::moshpit_sgd), TrainingMode::moshpit_sgd);
  plan.steps = steps_for(plan, 1);
  Peer peer = Peer::start_run(plan, {}).value();
  Isolation isolation(peer, output);
  const auto train_alone = [&] {
    return train(peer, {&learner, {}, {}}, options, isolation, output, interrupt);
  };
  EXPECT_EQ(std::async(std::launch::async, train_alone).get(), 0);
  EXPECT_TRUE(load_newest_checkpoint(options.checkpoints));
  std::filesystem::remove_all(options.checkpoints);
}

}  // namespace
}  // namespace moshpit
