#include "train/slow_momentum.hpp"

#include <algorithm>
#include <array>
#include <gtest/gtest.h>

#include "test/support/training_test_trainee.hpp"

namespace moshpit {
namespace {

RunPlan plan_with_slow_momentum() {
  RunPlan plan = plan_with(TrainingMode::moshpit_sgd);
  plan.slow_momentum = 0.5;
  return plan;
}

// On a grid with one dimension: a round averages over all.
StepOutcome of_one_dimension(StepOutcome outcome) {
  outcome.report.rounds[0].grid = Grid::create(8, 1).value();
  return outcome;
}

std::vector<StepOutcome> average_all(const std::vector<StepRequest>& requests) {
  std::vector<StepOutcome> outcomes = average(requests);
  for (StepOutcome& outcome : outcomes) outcome = of_one_dimension(std::move(outcome));
  return outcomes;
}

std::vector<float> further_on(std::span<const float> mean, std::span<const float> last_mean) {
  std::vector<float> place(TestModel::size);
  for (std::size_t i = 0; i < place.size(); ++i) place[i] = 1.5f * mean[i] - 0.5f * last_mean[i];
  return place;
}

TEST(SlowMomentum, WorkBeginsFurtherOnThanTheMean) {
  RunPlan plan = plan_with_slow_momentum();
  plan.steps = 4;
  Trainee one(plan), other(plan);
  Random random(4);
  Values last_mean = one.model.parameters();
  for (std::uint64_t step = 1; step <= plan.steps; ++step) {
    one.work(draw_samples(6, random));
    other.work(draw_samples(6, random));
    const StepRequest beside = other.training.begin(run_at(0));
    const auto outcomes = average_all({one.training.begin(run_at(0)), beside});
    one.training.settle(outcomes[0]);
    other.training.settle(outcomes[1]);
    const Values& mean = outcomes[0].values;
    const bool closing = step == plan.steps;  // all are to end with the same
    expect_near(one.model.parameters(), further_on(mean, closing ? mean : last_mean), 1e-6f);
    EXPECT_EQ(one.model.parameters(), other.model.parameters());
    last_mean = mean;
  }
}

// A step in which others, with far more weight, have come to this value.
StepOutcome beside_others_at(float value, const StepRequest& request) {
  StepRequest others = request;
  others.values = std::vector<float>(request.values.size(), value);
  others.weight = 1e9;
  return average_all({request, others}).front();
}

void expect_all_at(float place, const std::vector<float>& parameters) {
  expect_near(parameters, std::vector<float>(parameters.size(), place), 1e-5f);
}

// The momentum is that of a step: who comes to a mean that has made four of them meanwhile is not
// thrown four times as far.
TEST(SlowMomentum, WhoMissedStepsIsNotThrownFurther) {
  Trainee late(plan_with_slow_momentum());
  const StepRequest request = late.training.begin(run_at(4));
  ASSERT_EQ(request.step, 4u);
  late.training.settle(beside_others_at(8, request));
  expect_all_at(8 + 8.0f / 2 / 4, late.model.parameters());
}

TEST(SlowMomentum, WhoseStepsFailedIsNotThrownFurther) {
  Trainee unlucky(plan_with_slow_momentum());
  for (int step = 1; step < 4; ++step) {
    unlucky.training.settle(failed(unlucky.training.begin(run_at(0))));
  }
  unlucky.training.settle(beside_others_at(8, unlucky.training.begin(run_at(0))));
  expect_all_at(8 + 8.0f / 2 / 4, unlucky.model.parameters());
}

TEST(SlowMomentum, AnOldStateIsNotThrownFurther) {
  Trainee resumed(plan_with_slow_momentum());
  const std::vector<float> zeros = resumed.training.state();
  resumed.training.load_state(zeros, 9, Standing::level);
  resumed.training.load_state(zeros, 3, Standing::behind);
  resumed.training.settle(beside_others_at(8, resumed.training.begin(run_at(10))));
  expect_all_at(8 + 8.0f / 2 / 7, resumed.model.parameters());
}

// Where the others are is no movement of this peer's.
TEST(SlowMomentum, WhoComesBackFromBeingAloneIsNotThrownPastTheOthers) {
  Trainee lonely(plan_with_slow_momentum());
  lonely.training.settle(of_one_dimension(alone(lonely.training.begin(run_at(0)))));
  lonely.training.settle(beside_others_at(8, lonely.training.begin(run_at(0))));
  expect_all_at(8, lonely.model.parameters());
  lonely.training.settle(beside_others_at(9, lonely.training.begin(run_at(0))));
  expect_all_at(9.5, lonely.model.parameters());
}

// What the momentum did is no work that the others lack.
TEST(SlowMomentum, WhoIsLeftOutAddsItsWorkAlone) {
  Trainee slow(plan_with_slow_momentum());
  slow.training.settle(beside_others_at(8, slow.training.begin(run_at(0))));
  expect_all_at(12, slow.model.parameters());
  for (float& parameter : slow.model.parameters()) parameter += 1;
  StepOutcome outcome = beside_others_at(9, slow.training.begin(run_at(0)));
  outcome.chunks = {ChunkOutcome::left_out};
  slow.training.settle(outcome);
  expect_all_at(9 + 1 + 0.5f, slow.model.parameters());
}

// Sixteen that learn nothing average with one other at a time. A momentum that took what they are
// apart for a movement would keep them apart.
TEST(SlowMomentum, PeersThatAverageInPairsComeTogether) {
  constexpr std::size_t peers = 16;
  std::array<float, peers> places;
  std::vector<SlowMomentum> momenta(peers, SlowMomentum(0.5));
  for (std::size_t i = 0; i < peers; ++i) {
    places[i] = static_cast<float>(i * i % 7);
    momenta[i].begin(std::span(places).subspan(i, 1), 0);
  }
  for (std::uint64_t step = 1; step <= 12; ++step) {
    const auto before = places;
    for (std::size_t i = 0; i < peers; ++i) {
      const std::size_t other = i ^ (1u << step % 4);
      places[i] = (before[i] + before[other]) / 2;
      StepRequest request;
      request.step = step;
      request.values = {places[i]};
      StepOutcome outcome = average({request, request}).front();
      outcome.report.rounds[0].grid = Grid::create(2, 4).value();
      float start = places[i];
      momenta[i].settle(outcome, false, std::span(&start, 1), std::span(places).subspan(i, 1));
    }
  }
  const auto [least, most] = std::ranges::minmax(places);
  EXPECT_LT(most - least, 1e-5f);
}

// Beside somebody who holds the same the mean is no other one.
TEST(SlowMomentum, WhoIsAloneTrainsAsInCompany) {
  Trainee lonely(plan_with_slow_momentum()), accompanied(plan_with_slow_momentum());
  Random random(4);
  for (int step = 0; step < 5; ++step) {
    const auto samples = draw_samples(6, random);
    lonely.work(samples);
    accompanied.work(samples);
    lonely.training.settle(alone(lonely.training.begin(run_at(0))));
    const StepRequest request = accompanied.training.begin(run_at(0));
    accompanied.training.settle(average({request, request}).front());
    expect_near(lonely.model.parameters(), accompanied.model.parameters(), 1e-5f);
  }
}

}  // namespace
}  // namespace moshpit
