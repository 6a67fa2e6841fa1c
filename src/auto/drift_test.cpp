#include "auto/drift.hpp"

#include <cmath>
#include <gtest/gtest.h>

#include "auto/host_pass.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

// The share of 500 turns with a correction, if a peer's steps differ by noise with momentum and by
// a constant.
double corrected_share(Drift& drift, float constant, std::uint64_t steps) {
  Random random(1);
  ChangeSketch momentum{};
  double share = 0;
  for (int turn = 0; turn < 500; ++turn) {
    ChangeSketch change{};
    for (std::size_t i = 0; i < steps * change.size(); ++i) {
      float& one = momentum[i % change.size()];
      one = 0.9F * one + 0.1F * (static_cast<float>(random.normal()) + constant);
      change[i % change.size()] += one;
    }
    drift.observe(change, steps, {.stride = {.steps = static_cast<float>(steps)}}, 0);
    share += drift.order(true, 0).is_kept ? 1.0 / 500 : 0;
  }
  return share;
}

TEST(Drift, IsCorrectedOnlyWhileItIsMeasured) {
  for (const std::uint64_t steps : {2U, 8U, 50U}) {
    Drift drift;
    EXPECT_EQ(corrected_share(drift, 0, steps), 0) << steps;
    EXPECT_GT(corrected_share(drift, 0.3F, steps), 0.85) << steps;
    EXPECT_LT(corrected_share(drift, 0, steps), 0.4) << steps;
  }
}

TEST(Drift, IsMeasuredBetweenPeersThatTakeTurns) {
  Drift drift;
  for (int turn = 0; turn < 10; ++turn) {
    drift.observe({8}, 8, {.stride = {.change = {4}, .steps = 4}}, 16);
    drift.observe({}, 0, {.stride = {.change = {-4}, .steps = 4}}, 16);
  }
  EXPECT_TRUE(drift.order(true, 0).is_kept);
}

TEST(Drift, IsMeasuredInThreeWindowsIfItIsPlainOrOthersHaveIt) {
  const auto is_measured = [](float cosine, bool others_drift) {
    const Tempo group{.stride = {.steps = 16}, .drifts = others_drift};
    Drift drift;
    for (int window = 0; window < 2; ++window) drift.observe({1}, 16, group, 0);
    drift.observe({cosine, std::sqrt(1 - cosine * cosine)}, 16, group, 0);
    return drift.is_measured();
  };
  EXPECT_TRUE(is_measured(0.6F, false));
  EXPECT_FALSE(is_measured(0.4F, false));
  EXPECT_TRUE(is_measured(0.4F, true));
  EXPECT_FALSE(is_measured(0.2F, true));
}

TEST(Drift, IsNotMeasuredBesideMuchLongerMeans) {
  const auto is_measured = [](double length_of_mean) {
    Drift drift;
    for (int window = 0; window < 10; ++window)
      drift.observe({1}, 16, {.stride = {.steps = 16}}, length_of_mean * length_of_mean);
    return drift.is_measured();
  };
  EXPECT_TRUE(is_measured(2));
  EXPECT_FALSE(is_measured(5));
}

TEST(Drift, StopsAdvancingWithoutAverages) {
  Drift drift;
  corrected_share(drift, 1, 20);
  drift.pass_ended(drift.order(true, 0), 0);
  const auto advance_after = [&](int steps) {
    for (int step = 0; step < steps; ++step) drift.local_step_ended();
    return drift.order(false, 0).advance;
  };
  EXPECT_DOUBLE_EQ(advance_after(20), 2.2);
  EXPECT_DOUBLE_EQ(advance_after(1000), 3);
}

TEST(Drift, BeginsAsThePlainMeanOfItsPulls) {
  Drift drift;
  corrected_share(drift, 1, 20);
  for (const double renewal : {1.0, 0.5, 1.0 / 3, 0.3, 0.3}) {
    EXPECT_DOUBLE_EQ(drift.order(true, 0).renewal, renewal);
    drift.pass_ended(drift.order(true, 0), 0);
  }
  drift.pass_ended({}, 0);
  EXPECT_EQ(drift.order(true, 0).renewal, 1);
}

TEST(Drift, IsForgottenWhereItTurns) {
  std::vector<float> drift{4, 4};
  renew_drift(0.5, std::vector<float>{6, 6}, drift);
  EXPECT_EQ(drift[0], 5);
  renew_drift(0.5, std::vector<float>{-1, -1}, drift);
  EXPECT_EQ(drift[0], -0.5);
}

TEST(Drift, MovesTheModelButIsNeverSentAndKeepsZeros) {
  constexpr std::size_t size = 600;
  std::vector<float> weights(size, 3);
  weights[7] = 0;
  const std::vector<float> before = weights;
  const WeightMemory memory = WeightMemory::of_floats({weights});
  const std::vector<ChunkShape> chunks = chunk_shapes(size, {});
  const Values zeros = std::vector<float>(size);
  Pass pass{{0, size}, chunks, {PassOrder::Kind::pack}, zeros, zeros};
  const ChangeSketch sent = pass_on_host(pass, memory).change;

  DriftVector drift{std::vector<float>(size, 1)};
  pass.drift_on_host = &drift;
  for (const double advance : {1.0, 2.0}) {
    pass.drift = {true, advance};
    EXPECT_EQ(pass_on_host(pass, memory).change, sent);
    EXPECT_EQ(weights.back(), 3 - advance);
    EXPECT_EQ(weights[7], 0);
  }
  pass.drift = {};
  pass_on_host(pass, memory);
  EXPECT_EQ(weights, before);
  EXPECT_EQ(drift.values.capacity(), 0U);
}

}  // namespace

}  // namespace moshpit
