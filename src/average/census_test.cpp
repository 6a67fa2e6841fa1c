#include "average/census.hpp"

#include <cstdint>
#include <gtest/gtest.h>
#include <initializer_list>
#include <vector>

namespace moshpit {
namespace {

PeerId counted_peer(std::uint8_t number) {
  PeerId id;
  id.bytes[0] = std::byte{number};
  return id;
}

Census::Members counted(std::initializer_list<std::uint8_t> numbers) {
  Census::Members members;
  for (const std::uint8_t number : numbers) members.push_back(member_number(counted_peer(number)));
  return members;
}

// Of peer 0, for groups of four.
Census census_with_links(std::initializer_list<std::uint8_t> numbers) {
  Census census(counted_peer(0), 4);
  for (const std::uint8_t number : numbers) census.linked(counted_peer(number));
  return census;
}

TEST(Census, CountsTheNeighboursOfNeighboursOnce) {
  Census census = census_with_links({1, 2});
  census.hear(counted_peer(1), counted({0, 1, 2, 3}));
  census.hear(counted_peer(2), counted({0, 2, 3}));
  EXPECT_EQ(census.peers(), 4U);
  census.hear(counted_peer(2), counted({0, 2, 4, 5}));
  EXPECT_EQ(census.peers(), 5U) << "six peers are more than a group";
  census.unlinked(counted_peer(2));
  census.hear(counted_peer(1), counted({0, 1}));
  EXPECT_EQ(census.peers(), 2U);
}

TEST(Census, RepeatedEventsLeaveNothingBehind) {
  Census census = census_with_links({1, 1, 2});
  census.hear(counted_peer(1), {});
  census.hear(counted_peer(1), {});
  census.hear(counted_peer(2), {});
  census.hear(counted_peer(1), counted({0, 1, 3, 3}));
  EXPECT_EQ(census.peers(), 5U);
  census.unlinked(counted_peer(2));
  census.unlinked(counted_peer(2));
  EXPECT_EQ(census.peers(), 3U);
  census.unlinked(counted_peer(1));
  EXPECT_EQ(census.peers(), 1U);
  census.linked(counted_peer(1));
  EXPECT_FALSE(census.is_informed());
}

TEST(Census, FewLinksProveNothingUntilANeighbourHasSpoken) {
  Census census = census_with_links({});
  EXPECT_TRUE(census.is_informed());
  census.linked(counted_peer(1));
  EXPECT_FALSE(census.is_informed());
  EXPECT_EQ(census.peers(), 1U);
  census.hear(counted_peer(1), {});
  EXPECT_TRUE(census.is_informed());
  EXPECT_EQ(census.peers(), 5U);
}

TEST(Census, IgnoresPeersWithoutALink) {
  Census census = census_with_links({1});
  census.hear(counted_peer(1), counted({0, 1}));
  census.hear(counted_peer(9), {});
  EXPECT_EQ(census.peers(), 2U);
}

TEST(Census, TellsEachChangeOnce) {
  Census census = census_with_links({1});
  EXPECT_EQ(census.take_due(), std::vector{counted_peer(1)});
  EXPECT_TRUE(census.take_due().empty());
  census.linked(counted_peer(2));
  EXPECT_EQ(census.own_members(), counted({0, 1, 2}));
  EXPECT_EQ(census.take_due().size(), 2U);
  census.linked(counted_peer(2));
  EXPECT_EQ(census.take_due(), std::vector{counted_peer(2)}) << "its link was replaced";
  census.repeat();
  EXPECT_EQ(census.take_due().size(), 2U);
}

TEST(Census, AnswersOnlyTheFirstMessageOfANeighbour) {
  Census census = census_with_links({1});
  census.take_due();
  census.hear(counted_peer(1), counted({0, 1}));
  EXPECT_EQ(census.take_due(), std::vector{counted_peer(1)});
  census.hear(counted_peer(1), counted({0, 1, 2}));
  EXPECT_TRUE(census.take_due().empty());
}

TEST(Census, APeerOfALargeRunSpeaksOnlyWhenSpokenTo) {
  Census census = census_with_links({1, 2, 3, 4});
  EXPECT_EQ(census.peers(), 5U);
  census.repeat();
  EXPECT_TRUE(census.take_due().empty());
  census.hear(counted_peer(3), counted({0, 3}));
  EXPECT_EQ(census.take_due(), std::vector{counted_peer(3)});
  EXPECT_TRUE(census.own_members().empty());
}

TEST(Census, TakesBackItsListWhenTheRunGrows) {
  Census census = census_with_links({1, 2, 3});
  census.take_due();
  census.linked(counted_peer(4));
  EXPECT_EQ(census.take_due().size(), 3U);
}

TEST(Census, APeerIsGoneOnlyIfEveryNeighbourMissesIt) {
  Census census = census_with_links({1, 2});
  census.hear(counted_peer(1), counted({0, 1}));
  EXPECT_FALSE(census.is_gone(counted_peer(3))) << "peer 2 has not spoken";
  census.hear(counted_peer(2), {});
  EXPECT_FALSE(census.is_gone(counted_peer(3))) << "peer 2 has too many links to list them";
  census.hear(counted_peer(2), counted({0, 2, 3}));
  EXPECT_FALSE(census.is_gone(counted_peer(3)));
  census.hear(counted_peer(2), counted({0, 2}));
  EXPECT_TRUE(census.is_gone(counted_peer(3)));
  EXPECT_FALSE(census.is_gone(counted_peer(2)));
}

}  // namespace
}  // namespace moshpit
