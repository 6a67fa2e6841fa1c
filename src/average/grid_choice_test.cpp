#include "average/grid_choice.hpp"

#include <cstddef>
#include <gtest/gtest.h>
#include <memory>
#include <optional>

namespace moshpit {
namespace {

// With a roster of the members 1 to `counted`.
ShapeBook::Known agreed_on(const char* grid, MemberNumber counted = 0) {
  Shape shape{counted > 0 ? 5U : 0U, Grid::parse(grid).value(), {}};
  for (MemberNumber member = 1; member <= counted; ++member) shape.roster.push_back(member);
  return std::make_shared<const Shape>(shape);
}

TEST(GridChoice, PeersThatFitIntoOneGroupShareOneKeyWhateverTheyCount) {
  const auto first = agreed_on("10x10");
  const GridChoice choice(first, 16);
  const auto one_group = choice.shape_for({first, 2});
  EXPECT_EQ(one_group->grid.text(), "16");
  EXPECT_EQ(choice.shape_for({first, 16}), one_group);
  EXPECT_EQ(choice.shape_for({agreed_on("7x7", 40), 5}), one_group);
  for (const std::size_t peers : {1, 3, 17}) {
    EXPECT_EQ(choice.shape_for({agreed_on("2", 2), peers}), one_group);
  }
  EXPECT_EQ(choice.grid_for({first, 3}).text(), "3");
}

TEST(GridChoice, ALargerRunAndALonePeerStayOnTheAgreedGrid) {
  const auto first = agreed_on("10x10");
  const GridChoice choice(first, 16);
  for (const std::size_t peers : {1, 17}) {
    EXPECT_EQ(choice.shape_for({first, peers}), first);
    EXPECT_EQ(choice.grid_for({first, peers}), first->grid);
  }
}

TEST(GridChoice, AFixedGridKeepsItsGroupSize) {
  const auto first = agreed_on("4x4");
  GridChoice choice(first, 0);
  EXPECT_EQ(choice.shape_for({first, 5}), first);
  choice.step_begins({first, 3}, 0);
  EXPECT_EQ(choice.grid().text(), "4");
  EXPECT_EQ(choice.everybody(), 0U) << "it waits for the fourth peer";
}

TEST(GridChoice, OneGroupNeedsOneRoundUnlessMoreAreAskedFor) {
  const auto first = agreed_on("2x2");
  GridChoice choice(first, 16);
  choice.step_begins({first, 4}, 0);
  EXPECT_EQ(choice.rounds(), 1U);
  EXPECT_EQ(choice.everybody(), 4U);
  choice.step_begins({first, 4}, 3);
  EXPECT_EQ(choice.rounds(), 3U);
  choice.step_begins({first, 17}, 0);
  EXPECT_EQ(choice.rounds(), 2U);
  EXPECT_EQ(choice.everybody(), 0U);
}

TEST(GridChoice, ANamedPlaceHoldsUntilTheFirstStep) {
  const auto first = agreed_on("3x3");
  GridChoice choice(first, 0);
  const auto one_group = choice.shape_for({first, 2});
  EXPECT_EQ(choice.place_on(one_group, PeerId{}), std::nullopt);
  choice.name_place(7);
  EXPECT_EQ(choice.place_on(one_group, PeerId{}), 0U);
  EXPECT_EQ(choice.place_on(first, PeerId{}), 7U);
  choice.step_begins({first, 2}, 0);
  EXPECT_EQ(choice.place_on(first, PeerId{}), std::nullopt);
}

TEST(GridChoice, AKeyIsKeptOnlyOnTheShapeOfTheLastStep) {
  const auto first = agreed_on("3x3");
  GridChoice choice(first, 0);
  choice.claim_on(first);
  EXPECT_FALSE(choice.keeps_key()) << "a newcomer has no key";
  choice.step_begins({first, 4}, 0);
  EXPECT_EQ(choice.claimed(), nullptr);
  choice.claim_on(first);
  EXPECT_TRUE(choice.keeps_key());
  choice.claim_on(choice.shape_for({first, 3}));
  EXPECT_FALSE(choice.keeps_key());
}

TEST(GridChoice, APeerThatMakesNoStepsIsNoHoleAndIsAwaitedOnlyBriefly) {
  GridChoice choice(agreed_on("2x2"), 16);
  const auto two = agreed_on("2", 2);
  EXPECT_EQ(choice.step_begins({two, 2}, 0), false);
  EXPECT_EQ(choice.step_begins({two, 2}, 0), std::nullopt);
  EXPECT_EQ(choice.step_begins({two, 3}, 0), true);
  choice.saw_group(2);
  EXPECT_FALSE(choice.saw_hole());
  choice.saw_group(1);
  EXPECT_TRUE(choice.saw_hole());
}

TEST(GridChoice, APeerThatWasLostAfterTheCountLeavesAHole) {
  const auto first = agreed_on("2x2");
  GridChoice choice(first, 2);
  EXPECT_TRUE(choice.lost(PeerId{}, 4));
  EXPECT_EQ(choice.step_begins({agreed_on("2x2", 4), 3}, 0), true);
  EXPECT_FALSE(choice.lost(PeerId{}, 6)) << "it is not on the roster";
}

}  // namespace
}  // namespace moshpit
