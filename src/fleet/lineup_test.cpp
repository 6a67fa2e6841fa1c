#include "fleet/lineup.hpp"

#include <gtest/gtest.h>

#include "base/hash.hpp"

namespace moshpit {
namespace {

TEST(Lineup, AResultReachesEachOfAThousandMembersOnceInTwoHops) {
  constexpr std::uint16_t owner = 7;
  constexpr std::uint16_t leader = 900;
  std::vector<Contact> contacts(1024);
  for (std::uint64_t i = 0; i < contacts.size(); ++i)
    contacts[i] = {PeerId{Hasher().add(i).digest()}, {}, i % 5 != 1};
  const StepMembers members(contacts);
  const auto lineup_of = [&](std::uint16_t self) {
    return Lineup({.step = 1, .attendees = 255, .owners = {owner}}, members, self,
                  contacts[leader].id);
  };
  std::vector<int> copies(contacts.size());
  copies[owner] = 1;
  for (const std::uint16_t first : lineup_of(owner).children(owner)) {
    ++copies[first];
    for (const std::uint16_t second : lineup_of(first).children(owner)) {
      ++copies[second];
      EXPECT_TRUE(contacts[first].is_host());
      EXPECT_TRUE(second >= 255 && second != leader) << second;
    }
  }
  EXPECT_EQ(copies, std::vector(contacts.size(), 1));
  EXPECT_EQ(lineup_of(owner).children(owner).size(), 254U + 64 + 1);
}

}  // namespace

}  // namespace moshpit
