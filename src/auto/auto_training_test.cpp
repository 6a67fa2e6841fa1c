#include "auto/auto_training.hpp"

#include <cstdint>
#include <functional>
#include <gtest/gtest.h>
#include <memory>
#include <numeric>
#include <utility>
#include <vector>

namespace moshpit {
namespace {

// One of two peers. Each local step adds 1 to all of its weights.
class TrainingWithAPartner : public testing::Test {
 protected:
  static constexpr double samples = 8;

  TrainedModel model() {
    TrainedModel model;
    model.parameters = weights;
    model.gradients = gradients;
    model.optimizer_step = [this] {
      for (float& weight : weights) weight += 1;
    };
    return model;
  }

  RunPlan plan() {
    RunPlan plan = plan_for(model(), TrainingMode::automatic);
    plan.fragments = 1;
    plan.steps = steps_for(plan, 1000);
    return plan;
  }

  void train() {
    training.start();
    training.add_batch(samples, {});
    training.hand_over_all({});
  }

  static StepOutcome outcome_of(const StepRequest& request, bool has_mean) {
    RoundReport round;
    round.members.resize(2);
    round.outcome = has_mean ? RoundOutcome::averaged : RoundOutcome::failed;
    round.chunks.resize(1);
    round.chunks[0].averaged = has_mean;
    round.chunks[0].contributors.set(0, has_mean).set(1, has_mean);
    Review review;
    review.provenance = request.submission->provenance;
    review.samples = 2 * samples;
    review.mean = request.submission->change;
    if (!has_mean) review.mean.chunks[0] = {};
    StepOutcome outcome;
    outcome.report = {request.step, {round}};
    outcome.chunks = {has_mean ? ChunkOutcome::averaged : ChunkOutcome::kept};
    outcome.review = std::make_shared<const Review>(std::move(review));
    return outcome;
  }

  // Returns whether the local work is still in the weights after it has caught up.
  bool keeps_work_after(std::uint64_t steps_missed, double periods_of_work_missed) {
    train();
    training.end_turn(outcome_of(training.begin({}), true), {});
    training.add_batch(samples, {});
    Review review;
    review.run_state = RunState{1 + steps_missed, std::vector<float>(weights.size(), 10),
                                (1 + periods_of_work_missed) * 2 * samples};
    StepOutcome detour;
    detour.review = std::make_shared<const Review>(std::move(review));
    training.begin({});
    training.end_turn(std::move(detour), {});
    EXPECT_TRUE(training.take_up_arrival({}));
    training.exchange({});
    return weights[0] != 10;
  }

  std::vector<float> weights = std::vector<float>(256);
  std::vector<float> gradients = weights;
  AutoTraining training{plan(), model(), 0, 1};
};

TEST_F(TrainingWithAPartner, TheClosingStepsGetTheWorkOfALastAverageThatFailed) {
  train();
  training.hand_over_last_work({});
  training.prepare_closing();
  const Time now{};
  const StepRequest last = training.begin_closing({training.plan().steps, false, now}).value();
  ASSERT_EQ(last.what, Averaged::change);
  training.settle(outcome_of(last, false));
  const StepRequest closing = training.begin_closing({}).value();
  ASSERT_EQ(closing.what, Averaged::state);
  EXPECT_NEAR(closing.values[0], 1, 0.02);
}

TEST_F(TrainingWithAPartner, WorkThatOnlyTheOthersHaveAveragedIsNotSentAgain) {
  train();
  const StepRequest sent = training.begin({});
  StepOutcome outcome = outcome_of(sent, false);
  Review review = *outcome.review;
  review.counted = {true};
  outcome.review = std::make_shared<const Review>(std::move(review));
  training.end_turn(std::move(outcome), {});
  training.hand_over_all({});
  EXPECT_EQ(training.begin({}).submission->provenance.missed_samples, 0);

  StepOutcome of_others = outcome_of(sent, true);
  of_others.chunks = {ChunkOutcome::left_out};
  training.end_turn(std::move(of_others), {});
  training.exchange({});
  EXPECT_NEAR(weights[0], 1, 1e-3);
}

// With their weight, its change of zero would shorten the other peers' last changes.
TEST_F(TrainingWithAPartner, StepsThatWereNotPackedHaveNoWeightInTheLastAverage) {
  training.start();
  for (int step = 0; step < 10; ++step) training.add_batch(samples, {});
  training.prepare_closing();
  const auto last = training.begin_closing({training.plan().steps, false, {}});
  EXPECT_EQ(last.value_or(StepRequest()).weight, samples);
}

TEST_F(TrainingWithAPartner, OnlyOtherPeersLimitTheWaitForTheLastWork) {
  train();
  EXPECT_EQ(training.wait_before_closing({}), std::nullopt);
  EXPECT_NE(training.wait_before_closing({.newest_step = training.plan().steps}), std::nullopt);
}

TEST_F(TrainingWithAPartner, TheWaitForTheLastWorkCoversPackingIt) {
  train();
  StepOutcome outcome = outcome_of(training.begin({}), true);
  Review review = *outcome.review;
  review.provenance.tempo = Tempo{.costs = {.local_step = 0.1, .copying = 7, .has_company = true}};
  outcome.review = std::make_shared<const Review>(std::move(review));
  training.end_turn(std::move(outcome), {});
  EXPECT_GT(training.wait_before_closing({}), from_seconds(7.1));
}

// Another peer may still begin the step early, and old work would be all that this one gives.
TEST_F(TrainingWithAPartner, PackedWorkStaysFreshWhenItsTurnIsPutOff) {
  for (int step = 0; step < 10; ++step) train();
  StepOutcome outcome = outcome_of(training.begin({}), true);
  train();
  Review review = *outcome.review;
  review.provenance.tempo = Tempo{.costs = {.sending = 60, .has_company = true}};
  outcome.review = std::make_shared<const Review>(std::move(review));
  training.end_turn(std::move(outcome), {});
  for (int step = 1; step < 20; ++step) {
    training.add_batch(samples, {});
    training.exchange({});
  }
  EXPECT_GE(training.begin({}).submission->provenance.gauges[update_gauge].now.scale, 15);
}

// The peers' costs may ask for a much longer period than `overlap` lets them have.
TEST_F(TrainingWithAPartner, TheReportedPeriodIsTheOneThatTheTurnsHad) {
  for (int turn = 0; turn < 4; ++turn) {
    train();
    StepOutcome outcome = outcome_of(training.begin({.now = Time(turn * from_seconds(10))}), true);
    Review review = *outcome.review;
    review.provenance.tempo =
        Tempo{.costs = {.local_step = 0.1, .copying = 7, .has_company = true}};
    outcome.review = std::make_shared<const Review>(std::move(review));
    training.end_turn(std::move(outcome), {});
  }
  EXPECT_NEAR(training.cadence().value_or(Cadence()).period_in_steps(), 100, 1e-6);
}

TEST_F(TrainingWithAPartner, AMemberThatHasLeftSetsThePeriodNoLonger) {
  for (const std::size_t members : {3, 2}) {
    train();
    StepOutcome outcome = outcome_of(training.begin({}), true);
    RoundReport& round = outcome.report.rounds[0];
    round.members.resize(members);
    round.grid = Grid::fitting(members, 16);
    round.bytes_sent = 1000;
    round.reducing = from_seconds(members == 3 ? 60 : 0.1);
    Review review = *outcome.review;
    review.provenance.tempo = Tempo{.costs = {.sending = 60, .has_company = true}};
    outcome.review = std::make_shared<const Review>(std::move(review));
    training.end_turn(std::move(outcome), {});
    const Duration period = training.timetable().cadence().value_or(Cadence()).period;
    EXPECT_EQ(period < from_seconds(1), members == 2);
  }
}

// The other side of a partition may have made many more steps.
TEST_F(TrainingWithAPartner, LocalWorkOutlastsAJumpOfTheStepNumber) {
  EXPECT_TRUE(keeps_work_after(60, 3));
}

TEST_F(TrainingWithAPartner, LocalWorkFromAnOutdatedModelIsDropped) {
  EXPECT_FALSE(keeps_work_after(4, 4));
}

// Otherwise the small norm of a warm-up would pass for that of a whole period, and the next update
// of every peer would be an outlier.
TEST(AutoTraining, AFragmentThatHardlyMovesAddsNoStepsToTheNormOfAnother) {
  std::vector<float> weights(512);
  std::vector<float> gradients(512);
  const auto step = [&] {
    weights.front() += 1;
    weights.back() += 1e-6F;
  };
  const TrainedModel model{weights, gradients, {}, {}, step};
  RunPlan plan = plan_for(model, TrainingMode::automatic);
  plan.fragments = 2;
  AutoTraining training(plan, model, 0, 1);
  const auto update_after = [&](int steps) {
    for (int i = 0; i < steps; ++i) training.add_batch(8, {});
    training.hand_over_all({});
    return training.begin({}).submission->provenance.gauges[update_gauge].now;
  };
  update_after(2);
  const Magnitude update = update_after(30);
  EXPECT_NEAR(update.norm, 2, 0.01);
  EXPECT_NEAR(update.scale, 2, 0.01);
}

TEST_F(TrainingWithAPartner, APreparedMeanCountsOnceAndOnlyWhenItsTurnEnds) {
  const auto anchor = [this] {
    const Values values = training.state_to_offer().front();
    return std::reduce(values.begin(), values.end()) / static_cast<float>(values.size());
  };
  training.start();
  training.add_batch(samples, {});
  training.hand_over_last_work({});  // in int8
  StepOutcome outcome = outcome_of(training.begin({}), true);
  training.prepare_end_of_turn(outcome);
  EXPECT_EQ(anchor(), 0);
  training.end_turn(std::move(outcome), {});
  EXPECT_NEAR(anchor(), 1, 0.01);
}

// Each local step has a turn, and the group says that it drifts.
class DriftingWithAPartner : public TrainingWithAPartner {
 protected:
  static constexpr std::uint64_t last_steps = 20;

  void average_until(std::uint64_t last) {
    training.start();
    for (std::uint64_t step = 1; step <= last; ++step) {
      training.add_batch(samples, {});
      training.hand_over_all({});
      StepOutcome outcome = outcome_of(training.begin({}), true);
      Review review = *outcome.review;
      review.provenance.tempo = group;
      outcome.review = std::make_shared<const Review>(std::move(review));
      training.end_turn(std::move(outcome), {});
      if (step >= 1000 - last_steps) mean_of_anchors += anchor() / last_steps;
    }
  }

  StepRequest last_average() {
    training.prepare_closing();
    const Time now{};
    return training.begin_closing({training.plan().steps, false, now}).value();
  }

  void make_last_step() {
    training.add_batch(samples, {});
    training.hand_over_last_work({});
    training.settle(outcome_of(last_average(), true));
  }

  double anchor() { return training.state_to_offer()[0][0]; }

  Tempo group{.costs = {.local_step = 1, .has_company = true}, .drifts = true};
  double mean_of_anchors = 0;
};

TEST_F(DriftingWithAPartner, TheRunEndsAtTheMeanOfItsLastAnchors) {
  average_until(999);
  ASSERT_GT(anchor(), mean_of_anchors + 5);
  make_last_step();
  EXPECT_NEAR(anchor(), mean_of_anchors + 0.5, 0.5);
}

TEST_F(DriftingWithAPartner, APeerWithoutLastWorkSendsTheTailAverageToo) {
  average_until(999);
  training.settle(outcome_of(last_average(), true));
  EXPECT_NEAR(anchor(), mean_of_anchors + 0.5, 0.5);
}

TEST_F(DriftingWithAPartner, TheTailAverageIsNotRoundedLikeWorkThatWaits) {
  average_until(998);
  training.add_batch(samples, {});
  training.hand_over_all({});
  EXPECT_EQ(last_average().submission->change.chunks[0].codec, training.plan().codec);
}

TEST_F(DriftingWithAPartner, ALastAverageThatComesBackKeepsTheTailAverage) {
  average_until(999);
  training.add_batch(samples, {});
  training.hand_over_last_work({});
  last_average();
  training.settle({});
  training.settle(outcome_of(last_average(), true));
  EXPECT_NEAR(anchor(), mean_of_anchors + 0.5, 0.5);
}

TEST_F(DriftingWithAPartner, ALateEditArrivesWhole) {
  average_until(999);
  const double before = anchor();
  for (float& weight : weights) weight += 100;
  training.weights_edited();
  make_last_step();
  EXPECT_GT(anchor(), before + 99);
}

TEST_F(DriftingWithAPartner, ARunThatIsEndedEarlyStaysNearItsSharedWeights) {
  average_until(100);
  const double before = anchor();
  for (float& weight : weights) weight += 10;
  training.end_run();
  make_last_step();
  EXPECT_NEAR(anchor(), before, 1);
}

// The group reports long periods on a straight path, with a mean of half of a peer's length.
class LongPeriodsWithAPartner : public DriftingWithAPartner {
 protected:
  // Returns the anchor's move in the last average, over the distance of the weights from it.
  double share_of_last_work(const std::function<void(StepOutcome&)>& alter = {}) {
    training.add_batch(samples, {});
    training.end_run();
    training.hand_over_last_work({});
    const double before = anchor();
    const double work = weights[0] - before;
    StepOutcome outcome = outcome_of(last_average(), true);
    if (alter) alter(outcome);
    training.settle(std::move(outcome));
    return (anchor() - before) / work;
  }

  void SetUp() override {
    group = {.costs = {.local_step = 1, .has_company = true},
             .position = 500,
             .stride = {{1}, 40, 40, 2}};
    average_until(10);
    for (float& weight : weights) weight += 100;
  }
};

TEST_F(LongPeriodsWithAPartner, TheLastWorkIsLengthened) {
  EXPECT_NEAR(share_of_last_work(), 2, 0.05);
}

TEST_F(LongPeriodsWithAPartner, ALateEditIsNot) {
  training.weights_edited();
  EXPECT_NEAR(share_of_last_work(), 1, 0.05);
}

TEST_F(LongPeriodsWithAPartner, APeerThatIsLeftAloneEndsWithItsOwnWeights) {
  const auto meet_nobody = [](StepOutcome& outcome) {
    outcome.report.rounds[0].members.resize(1);
    outcome.report.rounds[0].outcome = RoundOutcome::alone;
  };
  EXPECT_NEAR(share_of_last_work(meet_nobody), 1, 0.05);
}

}  // namespace
}  // namespace moshpit
