// What the loss of one member costs the others: a moment, and an equal part of its work.
#include <chrono>
#include <gtest/gtest.h>
#include <memory>
#include <vector>

#include "reduce/shares.hpp"
#include "test/support/round_table.hpp"
#include "test/support/round_world.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

// Silence is suspicious after twice the patience with the slowest member: half a second where all
// are near.
TEST(LostMember, OneThatFreezesHoldsItsNeighboursUpForLessThanASecond) {
  RoundWorld group(1, 4, 20000);
  group.introduce();
  group.world.host(2).freeze();
  group.begin();
  ASSERT_TRUE(group.finish(30s));
  group.judge();
  for (const std::size_t member : {0u, 1u, 3u}) {
    const RoundReport& report = *group.peers[member]->report;
    EXPECT_EQ(report.outcome, RoundOutcome::averaged);
    EXPECT_EQ(report.lost.size(), 1u);
    EXPECT_LT(report.reducing, 1s);
  }
}

// A machine in a data centre and three homes.
std::vector<double> all_to_the_first() {
  Group group;
  group.members.resize(4);
  for (Contact& member : group.members) member.addresses = {Address{"127.0.0.1", 1}};
  group.bandwidths = {1'000'000'000, 1'000'000, 1'000'000, 1'000'000};
  return shares_of(group);
}

TEST(LostMember, ThoseWhoOwnedNothingShareWhatItOwned) {
  Random random(1);
  RoundTable table(random_members(4, 5000, random));
  RoundPlan plan;
  plan.id = table_round();
  plan.owners = std::vector<bool>(4, true);
  plan.shares = all_to_the_first();
  ASSERT_GT(plan.shares.front(), 0.999);
  plan.limits = table_limits;
  plan.weight_limit = 1e6;
  for (; plan.self < 4; ++plan.self) {
    table.reducers[plan.self] =
        std::make_unique<Reducer>(plan, table.members[plan.self], table.now);
  }
  table.crash(0);
  table.close_links_of(0);
  std::vector<std::size_t> results(4);
  for (table.collect(); !table.flights.empty(); table.collect()) {
    const auto chunk = decode_chunk(table.flights.front().frame);
    if (chunk && chunk->header.kind == ChunkKind::result) ++results[chunk->header.sender];
    table.deliver(0);
  }
  judge(table);
  for (const std::size_t member : {1u, 2u, 3u}) {
    EXPECT_TRUE(table[member].finished());
    EXPECT_GE(results[member], 8u) << "of 40: each of 20 chunks goes to two";
  }
}

}  // namespace
}  // namespace moshpit
