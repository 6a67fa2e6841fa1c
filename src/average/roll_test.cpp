// Roll: who is there, from what two members of each group wrote down.
#include "average/roll.hpp"

#include <chrono>
#include <gtest/gtest.h>

#include "test/support/test_peer.hpp"

namespace moshpit {
namespace {

using namespace std::chrono_literals;

using Members = std::vector<MemberNumber>;
using Lines = std::vector<Roll::Line>;

Contact peer(MemberNumber number) {
  Contact contact;
  for (int i = 0; i < 8; ++i) contact.id.bytes[7 - i] = static_cast<std::byte>(number >> 8 * i);
  return contact;
}

Roll::Line line(MemberNumber writer, Members members) { return {peer(writer), std::move(members)}; }

TEST(Roll, EverybodyIsCountedOnce) {
  const Lines lines = {line(1, {2, 3}), line(2, {1, 3}), line(4, {5}), line(5, {4}), line(9, {9})};
  EXPECT_EQ(Roll::members(lines, {}), (Members{1, 2, 3, 4, 5, 9}));
  EXPECT_EQ(Roll::members({}, {}), Members{});
}

// 1 and 3 died together: nobody is left who would strike 3 from what 1 had written.
TEST(Roll, WhatSomebodyWroteWhoIsGoneDoesNotCount) {
  const Lines lines = {line(1, {2, 3}), line(2, {}), line(2, {4}), line(4, {2})};
  EXPECT_EQ(Roll::members(lines, {peer(1).id}), (Members{2, 4}));
}

TEST(Roll, RecordsLiveForAsManyStepsAsCountAndForSomeSecondsAtLeast) {
  EXPECT_EQ(Roll::lives(10s), 40s);
  EXPECT_EQ(Roll::lives(10ms), 5s);
  EXPECT_GT(Roll::lives(Duration{0}), 5s);
  EXPECT_FALSE(Roll::may_be_gone(800ms, 100)) << "steps are short, and the records still there";
  EXPECT_FALSE(Roll::may_be_gone(30s, 3)) << "steps are long, and so the records live long";
  EXPECT_TRUE(Roll::may_be_gone(7s, 4));
}

TEST(Roll, WhoWroteBeforeAndWasNotSeenInTheLastStepIsInDoubt) {
  const Lines last = {line(1, {2, 5}), line(2, {1, 5})};
  const Lines before = {line(1, {3, 4}), line(3, {1, 4}), line(3, {2}), line(5, {6}), line(7, {7})};
  EXPECT_EQ(Roll::doubtful(last, before), (std::vector<Contact>{peer(3), peer(7)}));
  EXPECT_EQ(Roll::doubtful(last, {}), std::vector<Contact>{});
}

Task<> count(Roll& roll, Roll::Page page, Members& present) {
  std::vector<Roll::Page> pages{page};
  auto all = co_await roll.present(std::move(pages));
  present = std::move(all);
}

// Two who were cut off together are on a grid for two when they count everybody again.
TEST(Roll, WhoeverCountsMayBeOnASmallerGridThanThoseWhoWrote) {
  TestSwarm swarm(1, 2);
  const auto roll_of = [&](std::size_t index) {
    return Roll(swarm.peers[index]->network, swarm.peers[index]->directory, RunId{});
  };
  Roll there = roll_of(0);
  Roll back = roll_of(1);
  Group group;
  group.members = {swarm.peers[0]->contact()};
  for (MemberNumber number = 1; number < 8; ++number) group.members.push_back(peer(number));
  there.enter({5, *Grid::parse("8x8")}, &group, 20s);
  swarm.pass(1s);
  Members present;
  TaskGroup tasks(swarm.hosts[1]->loop());
  tasks.spawn(count(back, {5, *Grid::parse("2")}, present));
  swarm.pass(1s);
  EXPECT_EQ(present, (Members{1, 2, 3, 4, 5, 6, 7}));
}

}  // namespace
}  // namespace moshpit
