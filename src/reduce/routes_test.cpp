#include "reduce/routes.hpp"

#include <gtest/gtest.h>

#include "test/support/round_table.hpp"

namespace moshpit {
namespace {

constexpr std::size_t routed_chunks = 64;

// Runs a round, and returns how many chunks have left each site.
std::map<std::uint16_t, std::size_t> chunks_that_leave(const Sites& sites, std::vector<bool> hosts,
                                                       std::size_t window = 0) {
  Random random(1);
  RoundTable table(random_members(sites.size(), routed_chunks * 256, random), std::move(hosts), 1e6,
                   Codec::fp32, window, sites);
  std::map<std::uint16_t, std::size_t> left;
  for (table.collect(); !table.flights.empty(); table.collect()) {
    const std::size_t next = random.below(table.flights.size());
    const RoundTable::Flight& flight = table.flights[next];
    if (decode_chunk(flight.frame) && sites[flight.from] != sites[flight.to])
      ++left[sites[flight.from]];
    table.deliver(next);
  }
  judge(table);
  for (const ChunkReport& chunk : table[0].chunks())
    EXPECT_EQ(chunk.contributors.count(), sites.size());
  return left;
}

TEST(Routes, TwoSitesOfAnySizeExchangeOneVector) {
  for (const Sites& sites : {Sites{0, 0, 0, 0, 4, 4, 4, 4}, Sites{0, 1, 1, 0, 1, 1, 1}}) {
    for (const std::size_t window : {0, 2}) {
      for (const auto& [site, left] :
           chunks_that_leave(sites, std::vector(sites.size(), true), window))
        EXPECT_EQ(left, routed_chunks);
    }
  }
}

TEST(Routes, OneOpenPortServesASite) {
  const auto left = chunks_that_leave({0, 0, 0, 3, 3}, {true, false, false, true, true});
  EXPECT_EQ(left.at(0), routed_chunks);
}

TEST(Routes, ASiteWithoutAHostExchangesDirectly) {
  const auto left = chunks_that_leave({0, 0, 2, 2}, {false, false, true, true});
  EXPECT_EQ(left.at(0), 2 * routed_chunks);
}

TEST(Routes, ASiteMeanThatNamesAnotherSitesMemberIsRefused) {
  Random random(1);
  RoundTable table(random_members(4, 1024, random), std::vector(4, true), 1e6, Codec::fp32, 0,
                   {0, 0, 2, 2});
  ChunkHeader header;
  header.kind = ChunkKind::site_mean;
  header.round = table_round();
  header.sender = 2;
  header.contributors = MemberSet(0b0110);
  table[0].receive(2, chunk_frame(header), table.now);
  ASSERT_EQ(table[0].losses().size(), 1U);
  EXPECT_EQ(table[0].losses()[0].sentence,
            "named contributors to chunk 0 that are not in its site");
}

}  // namespace
}  // namespace moshpit
