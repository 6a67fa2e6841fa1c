#include "moshpit/lifecycle.hpp"

#include <cstring>
#include <gtest/gtest.h>

#include "moshpit/meeting.hpp"
#include "peer/premade_invite.hpp"
#include "run/resume_point.hpp"
#include "train/checkpoint_notes.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;
using Action = Course::Action;

RunPlan outer_plan(std::uint64_t steps, std::uint32_t period, std::uint32_t fragments = 1) {
  RunPlan plan;
  plan.mode = TrainingMode::outer;
  plan.changes = 100;
  plan.elements = 200;
  plan.period = period;
  plan.fragments = fragments;
  plan.overlap = 0;
  plan.steps = steps_for(plan, steps);
  return plan;
}

Checkpoint finished_after_100() {
  const RunPlan plan = outer_plan(100, 16);
  return {plan, {}, plan.steps, 0, {}, {{position_note, "100"}}};
}

TEST(Lifecycle, TheInviteDecidesWhoStarts) {
  Invite invite = new_invite({"node:1"}).value();
  EXPECT_EQ(decide({outer_plan(8, 4)})->action, Action::start);
  EXPECT_EQ(decide({outer_plan(8, 4), 0, invite})->action, Action::meet);
  invite.run = {};
  EXPECT_EQ(decide({outer_plan(8, 4), 0, invite})->action, Action::join);
}

TEST(Lifecycle, AFinishedRunGoesOnOnlyWithMoreSteps) {
  const Checkpoint last = finished_after_100();
  EXPECT_EQ(decide({outer_plan(100, 4), 100, {}, &last})->action, Action::finished);
  EXPECT_EQ(decide({outer_plan(50, 16), 50, {}, &last})->action, Action::finished);
  EXPECT_EQ(decide({last.plan, 0, {}, &last})->action, Action::finished);
  EXPECT_EQ(decide({outer_plan(101, 16), 101, {}, &last})->step, 6U);
  EXPECT_EQ(decide({outer_plan(200, 8), 200, {}, &last})->reason,
            "Continuing after step 100, with changes: period from 16 to 8, steps to 200.");
}

TEST(Lifecycle, ARunThatWasEndedEarlyGoesOnOnlyWithMoreSteps) {
  const RunPlan plan = outer_plan(1000, 16);
  const Checkpoint last{plan, {}, plan.steps, 0, {}, {{position_note, "100"}}};
  EXPECT_EQ(decide({plan, 1000, {}, &last})->action, Action::finished);
  EXPECT_EQ(decide({outer_plan(2000, 16), 2000, {}, &last})->step, 6U);
}

TEST(Lifecycle, AFinishedRunGoesOnOnlyWithMoreSamples) {
  const RunPlan plan = with_samples(outer_plan(1, 16), 500);
  const Checkpoint last{plan, {}, plan.steps, 0, {}, {{work_note, "490"}}};
  EXPECT_EQ(decide({plan, 0, {}, &last})->action, Action::finished);
  const Course longer = decide({with_samples(plan, 800), 0, {}, &last}).value();
  EXPECT_EQ(longer.action, Action::start);
  EXPECT_TRUE(longer.reason.ends_with("with changes: samples to 800.")) << longer.reason;
}

TEST(Lifecycle, OnlyAnInviteThatMayBeOldKeepsTheFormerDefault) {
  Invite invite = new_invite({"node:1"}).value();
  invite.secret.assign(Invite::secret_size, std::byte{1});
  invite.run = premade_run_id(invite.secret);
  EXPECT_EQ(default_mode(invite), TrainingMode::moshpit_sgd);
  Invite of_0_3_0 = invite;
  for (std::uint32_t i = 0; of_0_3_0.run.leading() >> 48U != 0; ++i) {
    std::memcpy(of_0_3_0.secret.data(), &i, sizeof(i));
    of_0_3_0.run = premade_run_id(of_0_3_0.secret);
  }
  EXPECT_EQ(default_mode(of_0_3_0), TrainingMode::automatic);
  invite.addresses = {"node1:4000"};
  mark_for_auto_mode(invite);
  invite = Invite::parse(invite.text()).value();
  EXPECT_TRUE(is_premade(invite));
  EXPECT_EQ(default_mode(invite), TrainingMode::automatic);
  EXPECT_EQ(default_mode(std::nullopt), TrainingMode::automatic);
}

TEST(Lifecycle, EveryScheduleContinuesAtTheSameOptimizerStep) {
  Checkpoint last = finished_after_100();
  for (std::uint32_t period = 1; period < 130; ++period) {
    const RunPlan plan = outer_plan(500, period, std::min(period, 1 + period % 5));
    move_to(resume_point(last, plan, 0), plan, last);
    EXPECT_EQ(optimizer_steps_at(plan, last.step) + partial_period_in(last).steps, 100U);
    EXPECT_GT(optimizer_steps_at(plan, last.step + 1), 100U);
  }
}

TEST(Lifecycle, ACheckpointOfAnotherInviteMayStartARunButNotOvertakeOne) {
  const Checkpoint last = finished_after_100();
  Circumstances given{outer_plan(200, 16), 200, new_invite({"node:1"}).value(), &last};
  EXPECT_FALSE(decide(given)->overtakes);
  given.live_step = 5;
  EXPECT_EQ(decide(given).error().cause(), ErrorCause::checkpoint_ahead);
}

TEST(CheckpointPolicy, OnlyTheDefaultIntervalFollowsTheCost) {
  for (auto [policy, pause] : {std::pair{CheckpointPolicy(), 300s}, {CheckpointPolicy(10s), 10s}}) {
    EXPECT_TRUE(policy.is_due(60s));
    policy.save_began(5s);
    EXPECT_FALSE(policy.is_due(1h));
    policy.save_ended(100s);
    EXPECT_FALSE(policy.is_due(99s + pause));
    EXPECT_TRUE(policy.is_due(100s + pause));
  }
}

}  // namespace
}  // namespace moshpit
