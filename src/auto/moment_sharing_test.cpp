#include "auto/moment_sharing.hpp"

#include <gtest/gtest.h>
#include <string>
#include <utility>
#include <vector>

#include "codec/packing.hpp"

namespace moshpit {
namespace {

bool takes_a_mean_of(float times_its_own) {
  std::vector<float> summary(4, 1);
  bool was_written = false;
  TrainedModel model;
  model.second_moments = {summary, [] {}, [&] { was_written = true; }};
  MomentSharing sharing(model);
  Review review;
  review.provenance.tempo = Tempo{.costs = {.has_company = true}, .lacks_moments = true};
  sharing.step_ended(review);
  sharing.exchange();
  review.moments = std::vector<float>(4, times_its_own);
  sharing.step_ended(review);
  sharing.exchange();
  return was_written;
}

TEST(MomentSharing, APeerWithFarLargerGradientsDoesNotStallTheOthers) {
  EXPECT_TRUE(takes_a_mean_of(10));
  EXPECT_FALSE(takes_a_mean_of(1000));
}

TEST(MomentSharing, TheFirstPackKnowsTheSensitiveWeightsAndAListenerComparesWithAFreshRead) {
  std::vector<float> summary{1, 1, 300};
  std::string calls;
  TrainedModel model;
  model.second_moments = {summary, [&] { calls += 'r'; }, [&] { calls += 'w'; }, {{0, 3, 0, 3, 1}}};
  MomentSharing sharing(model);
  EXPECT_EQ(sharing.sensitive().size(), 1);
  EXPECT_EQ(sharing.sensitive().size(), 1);
  Review review;
  review.provenance.tempo = Tempo{.costs = {.has_company = true}};
  review.moments = std::vector<float>(3, 1);
  sharing.step_ended(review);
  sharing.exchange();
  EXPECT_EQ(calls, "rrw");
}

// The scale of the moments and the emphasis, so many steps after a mean with a median of 1.
std::pair<float, float> after_a_mean(float own, bool drifts, std::uint64_t steps = 1000,
                                     float mean = 3) {
  std::vector<float> summary(4, own);
  TrainedModel model;
  model.second_moments = {summary, [] {}, [] {}};
  MomentSharing sharing(model);
  for (std::uint64_t step = 0; step < 2 + steps; ++step) {
    Review review;
    review.provenance.tempo = Tempo{.costs = {.has_company = true},
                                    .position = step,
                                    .lacks_moments = step == 0,
                                    .moment_scale = 1,
                                    .drifts = drifts};
    if (step == 1) review.moments = std::vector<float>(4, mean);
    sharing.step_ended(review);
    sharing.exchange();
  }
  return {summary[0], sharing.emphasis()};
}

TEST(MomentSharing, WithDifferentDataLargeGradientsGiveWeightAndNotLongerSteps) {
  EXPECT_EQ(after_a_mean(9, true), std::pair(9.0F, 3.0F));
  EXPECT_EQ(after_a_mean(0.5F, true), std::pair(1.0F, 1.0F));
  EXPECT_EQ(after_a_mean(9, false), std::pair(3.0F, 1.0F));
  EXPECT_LT(after_a_mean(9, true, 10).second, 1.5F);
  EXPECT_EQ(after_a_mean(100, true), std::pair(16.0F, 4.0F));
  EXPECT_EQ(after_a_mean(1000, true, 1000, 250).second, 1) << "it sums its loss";
}

// Those of slow peers are older, and so larger while the loss falls.
TEST(MomentSharing, LargeMomentsOfPeersWithLittleWeightDoNotShortenTheOthersSteps) {
  EXPECT_EQ(after_a_mean(0.1F, true, 1000, 0.25F), std::pair(0.25F, 1.0F));
}

// Whether a peer with these moments scales its last work, after a mean with a median of 1.
bool weighs_its_last_work(float own, float mean) {
  std::vector<float> summary(4, own);
  TrainedModel model;
  model.second_moments = {summary, [] {}, [] {}, {{0, 4, 0, 4, 1}}};
  MomentSharing sharing(model);
  Review review;
  review.samples = 4;
  review.provenance.tempo =
      Tempo{.costs = {.has_company = true}, .lacks_moments = true, .moment_scale = 1};
  sharing.step_ended(review);
  sharing.exchange();
  Submission submission{review.provenance, {}};
  sharing.submit(submission, 1);
  review.moments = std::vector<float>(4, mean);
  sharing.step_ended(review);
  const std::vector<ChunkShape> shapes = chunk_shapes(4, {});
  Packed change = packed_zeros(shapes, Codec::int1);
  sharing.fisher_weights().apply(0, shapes, change, Codec::int8);
  return change.chunks[0].codec == Codec::int8;
}

TEST(MomentSharing, APeerThatSumsItsLossDoesNotTakeOverTheLastAverage) {
  EXPECT_TRUE(weighs_its_last_work(1, 3));
  EXPECT_FALSE(weighs_its_last_work(1, 250));
  EXPECT_FALSE(weighs_its_last_work(1000, 250));
}

TEST(MomentSharing, ANewOptimizerGetsItsWeightGraduallyUnlessTheRunIsNewToo) {
  std::vector<float> summary(4);
  TrainedModel model;
  model.second_moments = {summary, [] {}, [] {}};
  MomentSharing sharing(model);
  const auto emphasis_at = [&](std::uint64_t position, bool has_company = true) {
    Review review;
    review.provenance.tempo = Tempo{.costs = {.has_company = has_company}, .position = position};
    sharing.step_ended(review);
    return sharing.emphasis();
  };
  EXPECT_EQ(emphasis_at(0, false), 1);
  EXPECT_EQ(emphasis_at(500), 1);
  sharing.restart();
  EXPECT_LT(emphasis_at(1000), 0.02);
  EXPECT_NEAR(emphasis_at(1050), 0.5, 0.01);
  EXPECT_EQ(emphasis_at(1100, false), 1);
}

}  // namespace
}  // namespace moshpit
