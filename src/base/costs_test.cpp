#include "base/costs.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

// Four peers with 25M parameters and steps of 0.2 s.
Costs costs_at(double megabits) {
  constexpr double bytes = 1.5 * 25e6 / 8;
  return {.local_step = 0.2,
          .sending = bytes / (megabits * 125e3),
          .bytes = bytes,
          .has_company = true};
}

TEST(Costs, ASlowLinkGetsOneBitAndKeepsAFifthFree) {
  const Cadence cadence = cadence_for(costs_at(100));
  EXPECT_EQ(cadence.sentence(),
            "Averaging every 2.6 steps (0.53 s) in int1, limited by the bandwidth.");
  EXPECT_EQ(cadence.traffic_sentence(), "Each machine sends up to 36 GB an hour.");
}

TEST(Costs, ALinkIsNotChargedForThePeriodOfBusyMachines) {
  Costs costs = costs_at(100);
  EXPECT_NEAR(steps_for_links(costs), cadence_for(costs).period_in_steps(), 1e-6);
  costs.computing = 0.6;
  EXPECT_NEAR(cadence_for(costs).period_in_steps(), 10, 1e-6);
  EXPECT_NEAR(steps_for_links(costs), 1, 1e-6);
  costs.sending = 3.2;
  EXPECT_NEAR(steps_for_links(costs), cadence_for(costs).period_in_steps() - 9, 1e-6);
}

TEST(Costs, FrequencyComesBeforePrecision) {
  for (const auto& [megabits, codec] :
       {std::pair(500, Codec::int1), {2000, Codec::int2}, {10'000, Codec::int4}}) {
    EXPECT_EQ(cadence_for(costs_at(megabits)).codec, codec);
    EXPECT_EQ(cadence_for(costs_at(megabits)).period_in_steps(), 1);
  }
}

TEST(Costs, AChangeGetsMoreBitsAfterADelay) {
  EXPECT_EQ(codec_after(costs_at(100), from_seconds(1)), Codec::int1);
  EXPECT_EQ(codec_after(costs_at(100), from_seconds(2)), Codec::int2);
  EXPECT_EQ(codec_after(costs_at(100), from_seconds(4)), Codec::int4);
}

TEST(Costs, MoreBitsMustAlsoFitTheCpuAndTheDevices) {
  EXPECT_EQ(cadence_for(combined(costs_at(10'000), {.copying = 0.01})).codec, Codec::int2);
  EXPECT_EQ(cadence_for(combined(costs_at(10'000), {.copying = 0.1})).codec, Codec::int1);
  EXPECT_EQ(cadence_for(combined(costs_at(10'000), {.packs_on_device = true})).codec, Codec::int1);
}

// Passes of 8 ms take 2 % of two steps, as much as a period of two steps loses.
TEST(Costs, CheapPassesAreWeighedAgainstALongerPeriod) {
  const Cadence cadence = cadence_for(combined(costs_at(10'000), {.copying = 0.008}));
  EXPECT_EQ(cadence.limit, CadenceLimit::cpu);
  EXPECT_NEAR(cadence.period_in_steps(), 2, 1e-6);
}

TEST(Costs, TheWorstCostOfAnyPeerCounts) {
  const Costs busy{.local_step = 0.8, .copying = 0.6};
  EXPECT_EQ(combined(costs_at(100), busy), combined(busy, combined({}, costs_at(100))));
  const Cadence cadence = cadence_for(combined(costs_at(100), busy));
  EXPECT_EQ(cadence.limit, CadenceLimit::cpu);
  EXPECT_NEAR(cadence.period_in_steps(), 25, 1e-6);
  const Costs far = combined(costs_at(100), {.latency = 1});
  EXPECT_EQ(cadence_for(far).limit, CadenceLimit::latency);
  EXPECT_EQ(shortest_period(far), shortest_period(costs_at(100)));
}

}  // namespace
}  // namespace moshpit
