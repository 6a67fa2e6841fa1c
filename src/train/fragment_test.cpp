// Training with RunPlan::fragments, and the merge rules.
#include <algorithm>
#include <array>
#include <cstddef>
#include <gtest/gtest.h>
#include <limits>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "test/support/training_test_trainee.hpp"
#include "wire/plan_check.hpp"

namespace moshpit {
namespace {

constexpr std::array modes_with_fragments{TrainingMode::moshpit_sgd, TrainingMode::outer};

// Three fragments divide neither the period nor the five parameters.
RunPlan streaming_plan(TrainingMode mode, std::uint32_t overlap = 0) {
  RunPlan plan = plan_with(mode);
  plan.period = 7;
  plan.fragments = 3;
  plan.overlap = overlap;
  return plan;
}

// Two peers with data of their own. An average arrives as late as the plan allows.
class StreamingPair {
 public:
  explicit StreamingPair(const RunPlan& plan) : peers_{Trainee(plan), Trainee(plan)} {}

  Trainee& operator[](std::size_t peer) { return peers_.at(peer); }

  void train(int batches) {
    for (int batch = 0; batch < batches; ++batch) {
      for (Trainee& peer : peers_) peer.work(draw_samples(4, random_));
      if (peers_[0].training.must_wait()) settle();
      if (!peers_[0].training.is_due(run_at(0))) continue;
      for (Trainee& peer : peers_) requests_.push_back(peer.training.begin(run_at(0)));
      if (peers_[0].training.must_wait()) settle();
    }
  }

  void finish() { close(std::numeric_limits<int>::max()); }

  void close(int most_steps) {
    for (int step = 0; step < most_steps; ++step) {
      const auto first = peers_[0].training.begin_closing(run_at(0));
      if (!first) return;
      requests_ = {*first, peers_[1].training.begin_closing(run_at(0)).value_or(*first)};
      settle();
    }
  }

  int states_sent() const { return states_sent_; }

 private:
  void settle() {
    const auto requests = std::exchange(requests_, {});
    auto outcomes = average(requests);
    if (requests[0].content != 0 && requests[0].content == requests[1].content) {
      for (std::size_t i = 0; i < peers_.size(); ++i) outcomes[i].values = requests[i].values;
    }
    states_sent_ += outcomes[0].review->state.empty() ? 0 : 1;
    for (std::size_t i = 0; i < peers_.size(); ++i) peers_.at(i).training.settle(outcomes[i]);
  }

  std::array<Trainee, 2> peers_;
  Random random_{7};
  std::vector<StepRequest> requests_;
  int states_sent_ = 0;
};

// Streaming DiLoCo on the same data, written without the library.
class PlainStreaming {
 public:
  PlainStreaming(int delay, float kept) : delay_(delay), kept_(kept) {}

  const std::vector<float>& parameters(std::size_t peer) { return models_.at(peer).parameters(); }

  void train(int batches) {
    for (int batch = 1; batch <= batches; ++batch) {
      for (TestModel& model : models_) {
        model.compute_gradients(draw_samples(4, random_));
        model.step();
      }
      if (batch == arrival_) merge();
      const int place = batch % 7;
      if (place != 2 && place != 4 && place != 0) continue;
      range_ = place == 2 ? Range{0, 1} : (place == 4 ? Range{1, 3} : Range{3, 5});
      snapshots_ = {models_[0].parameters(), models_[1].parameters()};
      arrival_ = batch + delay_;
      if (delay_ == 0) merge();
    }
  }

 private:
  void merge() {
    for (std::size_t i = range_.begin; i < range_.end; ++i) {
      const float change = anchor_[i] - (snapshots_[0][i] + snapshots_[1][i]) / 2;
      velocity_[i] = 0.5F * velocity_[i] + change;
      anchor_[i] -= 0.7F * (change + 0.5F * velocity_[i]);
      for (std::size_t peer = 0; peer < models_.size(); ++peer) {
        float& own = models_.at(peer).parameters()[i];
        own = anchor_[i] + kept_ * (own - snapshots_.at(peer)[i]);
      }
    }
  }

  int delay_;
  float kept_;
  std::array<TestModel, 2> models_{TestModel(), TestModel()};
  Random random_{7};
  std::vector<float> anchor_ = std::vector<float>(TestModel::size);
  std::vector<float> velocity_ = anchor_;
  std::array<std::vector<float>, 2> snapshots_;
  Range range_;
  int arrival_ = 0;
};

TEST(Fragments, FollowAPlainImplementation) {
  using enum MergeRule;
  for (const auto& [delay, merge] :
       {std::pair(0, automatic), std::pair(2, automatic), std::pair(2, add)}) {
    RunPlan plan = streaming_plan(TrainingMode::outer, static_cast<std::uint32_t>(delay));
    plan.merge = merge;
    StreamingPair pair(plan);
    PlainStreaming plain(delay, merge == add ? 1 : 0);
    pair.train(17);
    plain.train(17);
    for (std::size_t peer = 0; peer < 2; ++peer) {
      expect_near(pair[peer].model.parameters(), plain.parameters(peer), 1e-5F);
    }
  }
}

TEST(Fragments, AMoshpitSgdStepAveragesItsFragmentAlone) {
  for (const std::uint32_t overlap : {0U, 1U}) {
    StreamingPair pair(streaming_plan(TrainingMode::moshpit_sgd, overlap));
    pair.train(4 + static_cast<int>(overlap));
    const Range second = pair[0].training.parameters_in(1);
    ASSERT_GT(second.size(), 0U);
    for (std::size_t i = 0; i < TestModel::size; ++i) {
      EXPECT_EQ(pair[0].model.parameters()[i] == pair[1].model.parameters()[i],
                i >= second.begin && i < second.end);
    }
  }
}

TEST(Fragments, ProgressCountsLocalStepsAndTheRunEndsInAgreement) {
  for (const TrainingMode mode : modes_with_fragments) {
    RunPlan plan = streaming_plan(mode, 1);
    plan.steps = steps_for(plan, 20);
    StreamingPair pair(plan);
    for (int batch = 1; batch <= 21; ++batch) {
      pair.train(1);
      EXPECT_NEAR(21 * pair[0].training.progress(run_at(0)), batch, 1e-9);
    }
    pair.train(1);
    ASSERT_TRUE(pair[0].training.is_over(run_at(0)));
    pair.finish();
    EXPECT_TRUE(pair[0].training.has_final_state());
    EXPECT_EQ(pair[0].training.state(), pair[1].training.state());
    EXPECT_EQ(pair[0].model.parameters(), pair[1].model.parameters());
  }
}

std::vector<float> joined(const std::vector<Values>& parts) {
  std::vector<float> all;
  for (const Values& part : parts) all.insert(all.end(), part.begin(), part.end());
  return all;
}

TEST(Fragments, AllPeersOfferTheSameStateAndTrainingDoesNotChangeIt) {
  for (const TrainingMode mode : modes_with_fragments) {
    StreamingPair pair(streaming_plan(mode, 1));
    pair.train(9);
    const std::vector<Values> offer = pair[0].training.state_to_offer();
    const std::vector<float> offered = joined(offer);
    EXPECT_EQ(joined(pair[1].training.state_to_offer()), offered);
    EXPECT_EQ(pair[0].training.state_to_offer()[0].data(), offer[0].data()) << "it is no copy";
    pair.train(7);
    EXPECT_EQ(joined(offer), offered);
    EXPECT_NE(joined(pair[0].training.state_to_offer()), offered);

    Trainee late(streaming_plan(mode), Standing::newcomer);
    late.training.take_up({3, offered, 1});
    EXPECT_EQ(late.training.state(), offered);
    EXPECT_EQ(joined(late.training.state_to_offer()), offered);
  }
}

TEST(Fragments, TheEndOfARunCopiesNoStateOnWhichAllAgree) {
  RunPlan plan = streaming_plan(TrainingMode::outer);
  plan.steps = steps_for(plan, 14);
  StreamingPair pair(plan);
  pair.train(14);
  pair.close(3);  // they hand over the work that is left
  const std::vector<Values> offered = pair[0].training.state_to_offer();
  pair.finish();
  const std::vector<Values> final = pair[0].training.state_to_offer();
  EXPECT_EQ(final.front().data(), offered.front().data()) << "the first fragment's parameters";
  EXPECT_EQ(final.back().data(), offered.back().data()) << "the last one's momentum";
}

TEST(Fragments, ACheckpointRightAfterAStepKeepsTheWorkInTheOtherFragments) {
  const RunPlan plan = streaming_plan(TrainingMode::outer);
  StreamingPair pair(plan);
  pair.train(9);
  Trainee resumed(plan);
  resumed.training.load_state(pair[0].training.state(), 4, Standing::level);
  resumed.training.continue_period(pair[0].training.partial_period(), pair[0].model.parameters());
  EXPECT_EQ(resumed.model.parameters(), pair[0].model.parameters());
}

TEST(Fragments, AStateIsAsOldAsItsStalestFragment) {
  StreamingPair pair(streaming_plan(TrainingMode::moshpit_sgd));
  const auto average_at = [&](std::uint64_t step) {
    const auto outcomes =
        average({pair[0].training.begin(run_at(step)), pair[1].training.begin(run_at(step))});
    pair[0].training.settle(outcomes[0]);
    pair[1].training.settle(outcomes[1]);
    return pair[0].training.step_of_state();
  };
  EXPECT_LE(average_at(31), 1U);
  EXPECT_LE(average_at(32), 2U);
  EXPECT_EQ(average_at(33), 33U);
}

TEST(Fragments, ACheckSendsAStateOnlyIfItDiffers) {
  RunPlan plan = streaming_plan(TrainingMode::outer);
  plan.state_every = 4;
  StreamingPair pair(plan);
  pair[0].model.statistics() = {1};
  pair[1].model.statistics() = {3};
  pair.train(28);
  EXPECT_EQ(pair.states_sent(), 0);
  EXPECT_EQ(pair[1].model.statistics()[0], 2);

  std::vector<float> rounded = pair[1].training.state();
  rounded[2] += 1e-5F;
  pair[1].training.load_state(rounded, 12, Standing::level, 1e3);
  pair[0].training.load_state(pair[0].training.state(), 12, Standing::level, 1e3);
  pair.train(14);
  EXPECT_EQ(pair.states_sent(), 0) << "a rounding waits for the fragment's check";
  pair.train(14);
  EXPECT_EQ(pair.states_sent(), 1);
  EXPECT_EQ(pair[0].training.state(), pair[1].training.state());
}

TEST(Fragments, AHugeUpdateInOneDropsTheWorkInAll) {
  StreamingPair pair(streaming_plan(TrainingMode::outer));
  pair.train(15);
  pair[1].model.parameters()[0] = 1e9F;
  pair.train(1);
  EXPECT_EQ(pair[1].training.dropped(), 1U);
  std::vector<float> anchor = pair[0].training.state();
  anchor.resize(TestModel::size);
  EXPECT_EQ(pair[1].model.parameters(), anchor);
}

// Returns the longest span that a period fetches or stores, and the number of values that it moves.
std::pair<std::size_t, std::size_t> copies_of_a_period(TrainingMode mode, bool fetches_ranges) {
  TestModel model;
  TrainedModel trained = model.trained();
  std::pair<std::size_t, std::size_t> copies;
  trained.store = [&](std::span<const float> part) {
    copies = {std::max(copies.first, part.size()), copies.second + part.size()};
  };
  trained.fetch = trained.store;
  trained.gradients_are_finite = [] { return true; };
  trained.fetches_ranges = fetches_ranges;
  Training training(streaming_plan(mode), trained, 0, Standing::level, start);
  copies = {};
  for (int step = 0; step < 3; ++step) {
    training.add_batch(1);
    training.settle(average({training.begin(run_at(0))}).front());
    training.state_to_offer();
  }
  return copies;
}

TEST(Fragments, AModelIsAskedForRangesOnlyIfItTakesThem) {
  for (const TrainingMode mode : modes_with_fragments) {
    const auto ranged = copies_of_a_period(mode, true);
    const auto whole = copies_of_a_period(mode, false);
    EXPECT_EQ(ranged.first, 2U);
    EXPECT_EQ(whole.first, TestModel::size);
    EXPECT_LT(2 * ranged.second, whole.second);
  }
}

TEST(Fragments, ImpossibleNumbersAreRefused) {
  RunPlan plan = streaming_plan(TrainingMode::outer);
  EXPECT_FALSE(problem_with(plan));
  for (const auto& [period, fragments] :
       {std::pair(7U, 0U), std::pair(2U, 3U), std::pair(7U, 6U)}) {
    plan.period = period;
    plan.fragments = fragments;
    EXPECT_TRUE(problem_with(plan)) << fragments;
  }
  EXPECT_TRUE(problem_with(streaming_plan(TrainingMode::collective)));
}

TEST(LateAverages, AreWarnedOfUnlessTheOverlapIsTheUsualOne) {
  RunPlan plan = plan_with(TrainingMode::moshpit_sgd);
  plan.period = 30;
  for (const std::uint32_t overlap : {usual_overlap(plan), 16U}) {
    plan.overlap = overlap;
    StreamingPair pair(plan);
    pair.train(59);
    const std::vector<std::string> warnings = pair[0].training.take_warnings();
    ASSERT_EQ(warnings.size(), overlap == 16 ? 1U : 0U);
    for (const std::string& warning : warnings) {
      EXPECT_TRUE(warning.starts_with("An average arrived 16 local steps late")) << warning;
    }
  }
}

}  // namespace
}  // namespace moshpit
