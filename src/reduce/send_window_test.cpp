// The send window bounds an author's buffer, and costs nobody its place or its speed.
#include <algorithm>
#include <gtest/gtest.h>
#include <memory>
#include <utility>
#include <vector>

#include "test/support/reducer_probe.hpp"
#include "test/support/round_table.hpp"
#include "test/support/round_world.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Four members with 16 chunks each.
class SendWindow : public testing::Test {
 protected:
  static constexpr std::size_t window = 4;
  static constexpr std::size_t elements = std::size_t{64} * 256;

  void seat(const std::vector<bool>& owners, Duration deadline = table_limits.round) {
    RoundPlan plan{table_round(), 0, owners, equal_shares(owners), table_limits, 1e6};
    plan.limits.round = deadline;
    plan.window = window;
    plan.confirms = true;
    for (; plan.self < owners.size(); ++plan.self) {
      table.reducers[plan.self] =
          std::make_unique<Reducer>(plan, table.members[plan.self], table.now);
    }
  }

  // Delivers the flights that `passes` selects, and those that they cause.
  template <class Predicate>
  void deliver(Predicate passes) {
    while (true) {
      table.collect();
      const auto next = std::ranges::find_if(table.flights, passes);
      if (next == table.flights.end()) return;
      table.deliver(static_cast<std::size_t>(next - table.flights.begin()));
      for (const auto& reducer : table.reducers) {
        ASSERT_TRUE(!reducer || ReducerProbe::buffered(*reducer) <= window);
      }
    }
  }

  static bool is_contribution(const RoundTable::Flight& flight) {
    const auto chunk = decode_chunk(flight.frame);
    return chunk && chunk->header.kind == ChunkKind::contribution;
  }

  // Member 3 sends signs of life, but no contribution arrives.
  void stall_member_3(Duration duration) {
    const Bytes alive = encode(ReduceNote{table_round(), {}, Alive{}});
    for (const Time end = table.now + duration; table.now < end; table.pass(100ms)) {
      for (std::size_t i = 0; i < 3; ++i) table[i].receive(3, alive, table.now);
      deliver([](const auto& flight) { return flight.from != 3 || !is_contribution(flight); });
    }
  }

  void expect_finished_with(std::size_t member, const MemberSet& contributors) {
    ASSERT_TRUE(table[member].finished()) << member;
    for (const ChunkReport& chunk : table[member].chunks()) {
      EXPECT_EQ(chunk.contributors, contributors) << member;
    }
    for (const Loss& loss : table[member].losses()) {
      EXPECT_FALSE(contributors[loss.member]) << loss.sentence;
    }
  }

  Random random{1};
  RoundTable table{random_members(4, elements, random), std::vector<bool>(4, true), 1e6,
                   Codec::fp32, window};
};

// Member 2 owns nothing, so it has no other reason to send signs of life.
TEST_F(SendWindow, AMemberThatIsHeldBackIsNotTakenForSilent) {
  seat({true, true, false, false}, 60s);
  stall_member_3(3 * table_limits.silence);
  EXPECT_EQ(ReducerProbe::buffered(table[0]), window);
  deliver([](const auto&) { return true; });
  for (std::size_t i = 0; i < 4; ++i) expect_finished_with(i, MemberSet(0b1111));
}

TEST_F(SendWindow, OnlyTheSlowMemberMissesTheDeadline) {
  seat({true, true, true, false});
  stall_member_3(table_limits.round);
  for (std::size_t i = 0; i < 3; ++i) expect_finished_with(i, MemberSet(0b0111));
  judge(table);
}

// Member 1 has filled its window at member 3, and member 2 has sent nothing yet. The chunks that
// member 3 takes over have lower numbers than those.
TEST_F(SendWindow, ATakeOverKeepsTheBoundAndDoesNotDeadlock) {
  while (auto frame = table[1].next_frame(3)) {
    table[3].receive(1, std::move(*frame).joined(), table.now);
  }
  EXPECT_EQ(ReducerProbe::buffered(table[3]), window);
  table.crash(0);
  table.close_links_of(0);
  deliver([](const auto& flight) { return flight.from != 2 || !is_contribution(flight); });
  deliver([](const auto&) { return true; });
  for (std::size_t i = 1; i < 4; ++i) expect_finished_with(i, MemberSet(0b1110));
  judge(table);
}

TEST_F(SendWindow, AMemberThatIgnoresItIsRefused) {
  RoundTable without(table.members);
  while (auto frame = without[1].next_frame(0)) {
    table[0].receive(1, std::move(*frame).joined(), table.now);
    ASSERT_LE(ReducerProbe::buffered(table[0]), window);
  }
  ASSERT_EQ(table[0].losses().size(), 1U);
  EXPECT_EQ(table[0].losses()[0].reason, LossReason::refused);
}

TEST_F(SendWindow, ARoundIsConfirmedOnlyWhenNobodyCanAskForAResult) {
  seat({true, true, false, false});
  deliver([](const auto& flight) {
    const auto chunk = decode_chunk(flight.frame);
    const bool is_last = chunk && chunk->header.chunk == 63 && !is_contribution(flight);
    return flight.to != 3 || !is_last;
  });
  ASSERT_TRUE(table[0].finished());
  EXPECT_FALSE(table[0].is_confirmed());
  EXPECT_TRUE(table[2].is_confirmed()) << "member 3 cannot reach it";
  deliver([](const auto&) { return true; });
  for (std::size_t i = 0; i < 4; ++i) EXPECT_TRUE(table[i].is_confirmed());
}

TEST(SendWindowSize, AllContributorsTogetherFill64MiB) {
  EXPECT_EQ(send_window(2, 1 << 17), 512U);
  EXPECT_EQ(send_window(5, 1 << 17), 128U);
  EXPECT_EQ(send_window(group_size_limit, 1 << 17), 2U);
}

// A round of 128 MiB at 1 Gbit/s and a round trip of 200 ms.
Duration time_of_a_far_round(std::vector<std::size_t> outbound_only, bool has_window) {
  sim::NetworkModel far;
  far.latency_min = far.latency_max = 100ms;
  far.bulk_weight = 32;
  RoundWorld group(1, 4, std::size_t{1} << 20U, far, std::move(outbound_only));
  for (RoundMember* peer : group.peers) {
    if (!has_window) peer->all_reduce.use_window(SIZE_MAX / 2);
  }
  group.introduce();
  const Time began = group.world.now();
  group.begin();
  EXPECT_TRUE(group.finish(60s));
  for (const RoundMember* peer : group.peers) EXPECT_TRUE(peer->report->lost.empty());
  return group.world.now() - began;
}

TEST(SendWindowSize, ItCostsNoSpeedOnAFastLinkWithHighLatency) {
  for (const auto& outbound_only : {std::vector<std::size_t>{}, {1, 2, 3}}) {
    const double with = seconds(time_of_a_far_round(outbound_only, true));
    const double without = seconds(time_of_a_far_round(outbound_only, false));
    std::printf("%.3f s with the window, %.3f s without\n", with, without);
    EXPECT_LT(with, 1.02 * without);
  }
}

}  // namespace
}  // namespace moshpit
