#include "reduce/measured_bandwidth.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <vector>

#include "reduce/shares.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

PeakRate rate_of(std::initializer_list<double> bytes_per_second) {
  Time now{};
  PeakRate rate(now);
  double total = 0;
  for (const double speed : bytes_per_second) {
    for (int tick = 0; tick < 100; ++tick) {
      now += 10ms;
      total += speed / 100;
      rate.moved(static_cast<std::uint64_t>(total), now);
    }
  }
  return rate;
}

TEST(PeakRate, IsTheBestOfTheRound) {
  EXPECT_NEAR(rate_of({1e6, 8e6, 2e5}).bytes_per_second(), 8e6, 8e4);
  EXPECT_NEAR(rate_of({2e6}).bytes_per_second(), 2e6, 2e4);
}

TEST(PeakRate, SaysNothingOfALittle) {
  EXPECT_EQ(rate_of({1e5}).bytes_per_second(), 0) << "less than a window in the whole round";
  PeakRate burst(Time{});
  burst.moved(10u << 20, Time{} + 1ms);
  EXPECT_EQ(burst.bytes_per_second(), 0);
}

// On a line of 8 MB/s, a frame of 1 MB from each of eight others. They share the line, so that all
// end at about the same time.
TEST(PeakRate, FramesThatEndTogetherMakeNoFasterLine) {
  constexpr std::uint64_t frame = 1'000'000;
  for (const std::uint64_t burst : {std::uint64_t{0}, 8 * frame}) {
    PeakRate rate(Time{}, burst);
    std::uint64_t total = 0;
    for (int second = 1; second <= 6; ++second) {
      for (int other = 0; other < 8; ++other) {
        total += frame;
        rate.moved(total, Time{} + second * 1s - (8 - other) * 15ms);
      }
    }
    if (burst == 0) {
      EXPECT_GT(rate.bytes_per_second(), 40e6) << "nothing to see here";
    } else {
      EXPECT_NEAR(rate.bytes_per_second(), 8e6, 1e6);
    }
  }
}

// The line carries 10 MB/s. Every half second, what it carried in one round trip is reported late.
TEST(PeakRate, ABunchOfOneRoundTripHardlyCounts) {
  for (const Duration round_trip : {0ms, 50ms}) {
    PeakRate rate(Time{}, 0, round_trip);
    for (std::uint64_t time = 10; time <= 3000; time += 10) {
      const std::uint64_t phase = time % 500;
      const std::uint64_t late = phase > 30 && phase <= 80 ? phase - 30 : 0;
      rate.moved((time - late) * 10'000, Time{} + std::chrono::milliseconds(time));
    }
    EXPECT_GT(rate.bytes_per_second(), 9.9e6);
    EXPECT_EQ(rate.bytes_per_second() < 13e6, round_trip > 0ms) << rate.bytes_per_second();
  }
}

TEST(PeakRate, WhatCameBeforeCountsNothing) {
  PeakRate rate(Time{});
  rate.moved(16u << 20, Time{} + 1ms);
  rate.restart(16u << 20, Time{} + 1ms);
  rate.moved((16u << 20) + 100'000, Time{} + 101ms);
  EXPECT_EQ(rate.bytes_per_second(), 0);
  rate.moved((16u << 20) + 400'000, Time{} + 401ms);
  EXPECT_NEAR(rate.bytes_per_second(), 1e6, 1e3);
}

// Six members with equal lines on which latency hides what they carry: whoever owns little measures
// a sixth of it, and whoever owns much twice as much as it has.
TEST(MeasuredBandwidth, APartThatIsSmallByChanceDoesNotShrinkFurther) {
  constexpr double line = 3e6;
  std::vector<MeasuredBandwidth> peers(6);
  std::vector<double> shares(6, 1.0 / 6);
  int rounds_off = 0;
  for (int round = 0; round < 60; ++round) {
    std::vector<double> known;
    for (std::size_t i = 0; i < peers.size(); ++i) {
      const double part = 6 * shares[i];
      const bool unlucky = round == 20 && i == 2;
      const double seen = unlucky || part < .5 ? line / 6 : part > 2 ? 2 * line : line;
      peers[i].learn(rate_of({seen}), rate_of({seen}), part);
      known.push_back(peers[i].bytes_per_second());
    }
    const double best = std::ranges::max(known);
    for (double& one : known) one = one >= .7 * best ? best : one;
    shares = balanced_shares(known);
    if (std::ranges::max(shares) > .25) ++rounds_off;
  }
  EXPECT_EQ(rounds_off, 0);
  for (const double share : shares) EXPECT_NEAR(share, 1.0 / 6, .01);
}

TEST(MeasuredBandwidth, ALineThatIsReallySlowKeepsItsSmallPart) {
  MeasuredBandwidth bandwidth;
  bandwidth.learn(rate_of({3e5}), rate_of({3e5}));
  for (int round = 0; round < 200; ++round) bandwidth.learn(rate_of({3e5}), rate_of({3e5}), .01);
  EXPECT_LE(bandwidth.bytes_per_second(), 6.1e5) << "hope has an end";
  bandwidth.learn(rate_of({3e5}), rate_of({3e5}));
  EXPECT_NEAR(bandwidth.bytes_per_second(), 3e5, 1e4) << "what is seen counts at once";
  bandwidth.learn(rate_of({3e6}), rate_of({3e6}), .01);
  EXPECT_NEAR(bandwidth.bytes_per_second(), 3e6, 1e5) << "a line that is good again";
}

TEST(MeasuredBandwidth, FollowsTheSmallerDirection) {
  MeasuredBandwidth bandwidth;
  bandwidth.learn(rate_of({}), rate_of({8e6}));
  EXPECT_EQ(bandwidth.bytes_per_second(), 0) << "one direction says nothing of the other";
  bandwidth.learn(rate_of({1e6}), rate_of({8e6}));
  EXPECT_NEAR(bandwidth.bytes_per_second(), 1e6, 1e4);
  for (int round = 0; round < 5; ++round) bandwidth.learn(rate_of({4e6}), rate_of({2e6}));
  EXPECT_NEAR(bandwidth.bytes_per_second(), 2e6, 1e5) << "and forgets";
}

}  // namespace
}  // namespace moshpit
