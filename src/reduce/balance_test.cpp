// Members whose lines differ: the vector is shared out by what their rounds have shown.
#include <cstdio>
#include <gtest/gtest.h>

#include "reduce/shares.hpp"
#include "test/support/round_world.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// How much longer each round takes than the best shares would, by a perfect network.
std::vector<double> rounds_over_optimum(const std::vector<double>& lines, std::size_t elements,
                                        int rounds) {
  sim::NetworkModel near;
  near.latency_min = near.latency_max = 10ms;
  RoundWorld group(1, lines.size(), elements, near, {}, lines);
  const double optimum =
      static_cast<double>(elements * sizeof(float)) * time_of_shares(balanced_shares(lines), lines);
  std::vector<double> ratios;
  for (int round = 0; round < rounds; ++round) {
    group.begin(static_cast<unsigned>(round));
    EXPECT_TRUE(group.finish(600s));
    group.judge();
    Duration longest{0};
    group.bandwidths.clear();
    for (std::size_t i = 0; i < lines.size(); ++i) {
      const RoundMember& peer = *group.peers[i];
      EXPECT_EQ(peer.report->lost.size(), 0u);
      longest = std::max(longest, peer.report->reducing);
      group.bandwidths.push_back(static_cast<std::uint64_t>(peer.all_reduce.bandwidth()));
      group.before[i] = group.after(i);
    }
    ratios.push_back(seconds(longest) / optimum);
  }
  return ratios;
}

// One of equal members claims a thousand times what it has; the others find it slow, not gone.
TEST(Balance, AFalseClaimCostsTimeAndNoRound) {
  for (const std::uint64_t claim : {std::uint64_t{10'000'000'000}, std::uint64_t{1}}) {
    sim::NetworkModel near;
    near.latency_min = near.latency_max = 10ms;
    RoundWorld group(1, 8, 1u << 19, near, {}, std::vector<double>(8, 10e6));
    Duration honest{0};  // the deadline of the first round, which nobody has claimed anything in
    for (unsigned round = 0; round < 4; ++round) {
      group.begin(round);
      ASSERT_TRUE(group.finish(600s));
      group.judge();
      group.bandwidths.assign(8, 10'000'000);
      group.bandwidths[5] = claim;
      for (std::size_t i = 0; i < 8; ++i) {
        EXPECT_EQ(group.peers[i]->report->lost.size(), 0u) << claim;
        if (round == 0) honest = std::max(honest, group.peers[i]->limits->round);
        EXPECT_LE(group.peers[i]->limits->round, 16 * honest) << claim;
        group.before[i] = group.after(i);
      }
    }
  }
}

std::vector<double> one_slow(std::size_t members) {
  std::vector<double> lines(members, 10e6);
  lines[members / 2] = 1e6;
  return lines;
}

TEST(Balance, SharesFollowTheLinesInSmallRoundsToo) {
  constexpr std::size_t elements = 1U << 14U;
  const auto unequal = rounds_over_optimum({10e6, 10e6, 1e5, 10e6, 10e6, 10e6}, elements, 10);
  EXPECT_GT(unequal.front(), 1.5) << "equal shares, while nothing is known";
  EXPECT_LT(unequal.back(), 1.3);
  const auto equal = rounds_over_optimum(std::vector(6, 1e5), elements, 10);
  EXPECT_LT(equal.back(), 1.05 * equal.front());
}

TEST(Balance, AMemberWithATenthOfTheBandwidthHoldsNobodyUpAfterThreeRounds) {
  for (const std::size_t members : {4u, 8u, 16u}) {
    const auto ratios = rounds_over_optimum(one_slow(members), 1u << 19, 4);
    printf("%zu members, times the optimum: %.2f, then %.2f\n", members, ratios[0], ratios[3]);
    EXPECT_GT(ratios[0], 1.3) << "equal shares, while nothing is known";
    EXPECT_LE(ratios[3], 1.3) << members << " members";
  }
}

TEST(Balance, ManySpeedsAreSharedOutByWhatTheyCanDo) {
  const auto ratios = rounds_over_optimum({10e6, 5e6, 2e6, 8e6, 3e6, 1.5e6}, 1u << 19, 4);
  EXPECT_LE(ratios[3], 1.3);
}

TEST(Balance, EqualLinesStayEqual) {
  const auto ratios = rounds_over_optimum(std::vector<double>(6, 10e6), 1u << 19, 4);
  for (const double ratio : ratios) EXPECT_LE(ratio, 1.3);
}

// Eight frames at a time share a line and end at one moment: it carries no more for that.
TEST(Balance, LinesAreMeasuredWhereFramesAreLong) {
  sim::NetworkModel near;
  near.latency_min = 1ms;
  near.latency_max = 6ms;
  near.bulk_weight = 4000;
  const double line = 125e6;
  RoundWorld group(1, 9, 6912, near, {}, std::vector<double>(9, line));
  group.begin(0);
  ASSERT_TRUE(group.finish(600s));
  for (const auto& peer : group.peers) {
    EXPECT_NEAR(peer->all_reduce.bandwidth(), line, line / 3);
  }
}

// It was bad, and its member got a small slice for that, or none.
TEST(Balance, ALineThatIsGoodAgainIsFoundOut) {
  sim::NetworkModel near;
  near.latency_min = near.latency_max = 5ms;
  near.bulk_weight = 128;  // a vector of 8 MiB
  const double line = 10e6;
  for (const double before : {.1, .6}) {
    RoundWorld group(1, 32, 16384, near, {}, std::vector<double>(32, line));
    group.bandwidths.assign(32, static_cast<std::uint64_t>(line));
    group.bandwidths[7] = static_cast<std::uint64_t>(before * line);
    for (unsigned round = 0; round < 12; ++round) {
      group.begin(round);
      ASSERT_TRUE(group.finish(600s));
      for (std::size_t i = 0; i < group.peers.size(); ++i) {
        const double measured = group.peers[i]->all_reduce.bandwidth();
        if (measured > 0) group.bandwidths[i] = static_cast<std::uint64_t>(measured);
      }
    }
    EXPECT_GT(group.bandwidths[7], .7 * line) << before;
  }
}

// It owns nothing and never will; what it claims is what deadlines follow.
TEST(Balance, WhoAcceptsNoConnectionsLearnsThatItsLineGotWorse) {
  sim::NetworkModel near;
  near.latency_min = near.latency_max = 5ms;
  const double line = 10e6;
  RoundWorld group(1, 5, 1u << 19, near, {4}, std::vector<double>(5, line));
  const auto claims_after = [&group](unsigned first, unsigned rounds) {
    for (unsigned round = first; round < first + rounds; ++round) {
      group.begin(round);
      EXPECT_TRUE(group.finish(600s));
    }
    return group.peers[4]->all_reduce.bandwidth();
  };
  EXPECT_GT(claims_after(0, 3), .7 * line);
  group.world.clog(group.world.host(4), 10);
  EXPECT_LT(claims_after(3, 6), .3 * line);
}

}  // namespace
}  // namespace moshpit
