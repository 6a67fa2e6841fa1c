#include "app/commands/member_table.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

MemberStatus member(int number, std::uint64_t step) {
  MemberStatus member;
  member.id.bytes[0] = static_cast<std::byte>(number);
  member.step = step;
  member.local_steps = 100;
  member.loss = 0.5;
  member.place = "(*)";
  return member;
}

TEST(MemberTable, MarksWhomOthersLostUntilItGoesOn) {
  std::vector<MemberStatus> all{member(1, 40), member(2, 37), member(3, 38)};
  all[0].lost = {{all[1].id, 30, LossReason::silent},
                 {all[1].id, 37, LossReason::disconnected},
                 {all[2].id, 37, LossReason::silent}};
  const auto lines = member_table(*Grid::parse("3"), all);
  ASSERT_EQ(lines.size(), 4u);
  EXPECT_TRUE(lines[2].ends_with("lost in averaging step 37")) << lines[2];
  EXPECT_EQ(lines[3].find("lost"), std::string::npos) << "it goes on: " << lines[3];
}

TEST(MemberTable, TellsNoLossOfWhoeverHasNotBegun) {
  std::vector<MemberStatus> all{member(1, 0)};
  EXPECT_NE(member_table(*Grid::parse("3"), all)[1].find("0.500"), std::string::npos);
  all[0].local_steps = 0;
  EXPECT_EQ(member_table(*Grid::parse("3"), all)[1].find("0.500"), std::string::npos);
}

TEST(MemberTable, TellsWhichStateAMemberHolds) {
  std::vector<MemberStatus> all{member(1, 13), member(2, 13)};
  all[0].state_step = 12;
  all[0].state_digest = 0x0fa9c2d1'00000001;
  const auto lines = member_table(*Grid::parse("3"), all);
  EXPECT_EQ(lines[1].find("0fa9c2d1@12"), lines[0].find("state"));
  EXPECT_EQ(lines[2].find('@'), std::string::npos) << lines[2];
}

TEST(MemberTable, TellsWhereAMemberMeetsOthersOnlyIfThereAreSeveralPlaces) {
  const std::vector<MemberStatus> all{member(1, 5)};
  EXPECT_NE(member_table(*Grid::parse("3x3"), all)[1].find("(*)"), std::string::npos);
  EXPECT_EQ(member_table(*Grid::parse("3"), all)[1].find("(*)"), std::string::npos);
}

}  // namespace
}  // namespace moshpit
