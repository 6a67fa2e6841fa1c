#include "fleet/seats.hpp"

#include <algorithm>
#include <gtest/gtest.h>

#include "base/hash.hpp"

namespace moshpit {
namespace {

// The peers with the numbers from `first` up to `end`.
StepMembers numbered_peers(std::uint64_t first, std::uint64_t end) {
  std::vector<Contact> members;
  for (std::uint64_t i = first; i < end; ++i)
    members.push_back({PeerId{Hasher().add(i).digest()}, {}});
  return StepMembers(members);
}

std::vector<PeerId> seated(Seats& seats, const StepMembers& members, std::size_t absent = 0) {
  const std::vector<double> shares(members.size(), 1);
  std::vector<PeerId> owners;
  for (const std::uint16_t owner : seats.assign(0, 192, members, shares, members.size() - absent))
    owners.push_back(members[owner].id);
  return owners;
}

int moved_between(const std::vector<PeerId>& one, const std::vector<PeerId>& other) {
  int moved = 0;
  for (std::size_t i = 0; i < one.size(); ++i) moved += one[i] != other[i] ? 1 : 0;
  return moved;
}

TEST(Seats, ADeathMovesOnlyTheDeadOwnersChunks) {
  Seats seats;
  const auto before = seated(seats, numbered_peers(0, 16));
  EXPECT_EQ(moved_between(before, seated(seats, numbered_peers(1, 16))), 12);
}

TEST(Seats, AJoinMovesOnlyTheNewcomersChunks) {
  Seats seats;
  const auto before = seated(seats, numbered_peers(0, 15));
  const auto after = seated(seats, numbered_peers(0, 16));
  EXPECT_GE(moved_between(before, after), 10);
  EXPECT_EQ(moved_between(before, after), std::ranges::count(after, numbered_peers(15, 16)[0].id));
}

TEST(Seats, AnOwnerThatMissesAStepGetsItsChunksBack) {
  Seats seats;
  const auto before = seated(seats, numbered_peers(0, 16));
  EXPECT_EQ(moved_between(before, seated(seats, numbered_peers(0, 16), 1)), 12);
  EXPECT_EQ(before, seated(seats, numbered_peers(0, 16)));
}

TEST(Seats, TheFragmentsOfASmallModelHaveDifferentOwners) {
  Seats seats;
  const StepMembers members = numbered_peers(0, 8);
  for (std::uint32_t fragment = 0; fragment < 4; ++fragment)
    seats.assign(fragment, 2, members, std::vector(8, 1.0), 8);
  EXPECT_EQ(seats.chunks_of(members), std::vector<std::size_t>(8, 1));
}

TEST(StepMembers, AChangeHasOnlyTheNewMembersAndIsChecked) {
  const StepMembers before = numbered_peers(0, 100);
  const RosterChange change = before.change_to(numbered_peers(3, 102));
  EXPECT_EQ(change.added.size(), 2U);
  EXPECT_EQ(before.changed_by(change).value().all(), numbered_peers(3, 102).all());
  EXPECT_FALSE(before.changed_by({.runs = {{99, 2}}}));
  EXPECT_FALSE(before.changed_by({.runs = {{0, 2}, {1, 1}}}));
}

}  // namespace
}  // namespace moshpit
