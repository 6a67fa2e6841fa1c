#include "auto/timetable.hpp"

#include <gtest/gtest.h>
#include <memory>

namespace moshpit {
namespace {

using namespace std::chrono_literals;

RunPlan auto_plan(std::uint32_t fragments) {
  RunPlan plan;
  plan.mode = TrainingMode::automatic;
  plan.fragments = fragments;
  return plan;
}

StepOutcome outcome_with(const Tempo& tempo) {
  Review review;
  review.provenance.tempo = tempo;
  StepOutcome outcome;
  outcome.report.rounds.resize(1);
  outcome.review = std::make_shared<const Review>(review);
  return outcome;
}

// After a stall the expected times are far too long, and other peers begin the turn early.
TEST(Timetable, ABacklogIsPackedAlthoughItsTurnSeemsFar) {
  RunPlan plan = auto_plan(1);
  plan.overlap = 100;
  std::vector changes{OwnChange({}, {}, {})};
  Timetable timetable(plan, changes, 0);
  const auto train = [&](int steps) {
    for (int i = 0; i < steps; ++i) changes[0].local_step_ended();
  };
  train(5);
  changes[0].end_pass({PassOrder::Kind::pack}, {});
  timetable.turn_begins(0, {});
  changes[0].take_work();
  timetable.turn_ended(outcome_with({.costs = {.sending = 60, .has_company = true}}), 0s);

  train(6);
  EXPECT_TRUE(timetable.fragments_due(Time{} + 1s, false).none());
  train(6);
  EXPECT_TRUE(timetable.fragments_due(Time{} + 2s, false)[0]);
}

// A mean without its change would move by all of the others' drift.
TEST(Timetable, APeerThatDriftsHasWorkWaitingForATurnThatComesEarly) {
  RunPlan plan = auto_plan(1);
  plan.overlap = 100;
  std::vector changes{OwnChange({}, {}, {})};
  OwnChange& change = changes[0];
  Timetable timetable(plan, changes, 0);
  for (int window = 0; window < 5; ++window)
    change.drift().observe({1}, 16, {.stride = {.steps = 16}}, 0);
  for (int step = 0; step < 14; ++step) change.local_step_ended();
  change.end_pass({PassOrder::Kind::pack}, {});
  timetable.turn_begins(0, {});
  change.take_work();
  timetable.turn_ended(outcome_with({.costs = {.sending = 60, .has_company = true}}), 0s);

  std::vector<int> packed_after;
  for (int step = 1; step <= 6; ++step) {
    change.local_step_ended();
    if (timetable.fragments_due(Time{} + 1s, false).none()) continue;
    change.end_pass({PassOrder::Kind::pack}, {});
    packed_after.push_back(step);
  }
  EXPECT_EQ(packed_after, (std::vector{4, 5, 6}));
}

TEST(Timetable, ALonePeerPacksOnlyTheNextFewFragments) {
  for (const bool has_company : {false, true}) {
    const RunPlan plan = auto_plan(16);
    std::vector changes(16, OwnChange({}, {}, {}));
    Timetable timetable(plan, changes, 0);
    timetable.turn_begins(0, {});
    timetable.turn_ended(outcome_with({.costs = {.has_company = has_company}}), 0s);
    for (OwnChange& change : changes) change.local_step_ended();
    EXPECT_EQ(timetable.fragments_due({}, false), FragmentSet(has_company ? 0xffff : 0b11110));
  }
}

TEST(Timetable, PeersThatDriftKeepSteadyWeightsAndAverageToTheEnd) {
  for (const bool drifts : {false, true}) {
    RunPlan plan = auto_plan(1);
    plan.steps = 400;
    const std::vector changes{OwnChange({}, {}, {})};
    Timetable timetable(plan, changes, 0);
    const StepOutcome outcome = outcome_with(
        {.costs = {.local_step = 1, .has_company = true}, .position = 390, .drifts = drifts});
    double weight = 0;
    for (const double samples : {10, 10, 10, 8, 12}) {
      timetable.step_was_made(samples, {});
      weight = timetable.turn_begins(0, {});
      timetable.turn_ended(outcome, 0s);
    }
    EXPECT_DOUBLE_EQ(weight, drifts ? 10 : 12);
    EXPECT_DOUBLE_EQ(weight + timetable.beyond_weight(), 12);
    EXPECT_EQ(timetable.saves_work(), !drifts);
    for (const double samples : {0, 10, 0, 10, 100, 10, 2}) {  // pauses, an outage, an early end
      timetable.step_was_made(samples, {});
      EXPECT_DOUBLE_EQ(timetable.turn_begins(0, {}), samples);
      timetable.turn_ended(outcome, 0s);
    }
    EXPECT_DOUBLE_EQ(timetable.last_weight(30), drifts ? 10 : 30);
    EXPECT_EQ(timetable.may_be_last_pack(), !drifts);
    for (const Duration ended : {0s, 10s}) timetable.batch_ended(1, true, Time{} + ended);
    EXPECT_TRUE(timetable.may_be_last_pack());
    timetable.step_was_made(3, {});
    timetable.position().end_here();
    EXPECT_DOUBLE_EQ(timetable.turn_begins(0, Time{} + 60s), drifts ? 10 : 3) << "it has stopped";
  }
}

TEST(Timetable, TheTailAverageCoversMoreThanALongPeriod) {
  RunPlan plan = auto_plan(1);
  plan.steps = 4000;
  const std::vector changes{OwnChange({}, {}, {})};
  Timetable timetable(plan, changes, 0);
  const StepOutcome outcome =
      outcome_with({.costs = {.local_step = 1, .sending = 60, .has_company = true},
                    .position = 4000,
                    .drifts = true});
  timetable.turn_begins(0, {});
  timetable.turn_ended(outcome, 0s);
  EXPECT_NEAR(timetable.tail_share(), 3.0 / 8, 1e-6);
}

}  // namespace
}  // namespace moshpit
