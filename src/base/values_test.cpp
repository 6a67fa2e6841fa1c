#include "moshpit/values.hpp"

#include <algorithm>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

Values all(float value, std::size_t size, Values spare) {
  return Values::written(size, std::move(spare),
                         [value](std::span<float> values) { std::ranges::fill(values, value); });
}

TEST(Values, AreWrittenOverSpareOnesThatNobodyElseHolds) {
  Values spare{1, 2, 3};
  const float* const memory = spare.data();
  const Values values = all(7, 3, std::move(spare));
  EXPECT_EQ(values, (Values{7, 7, 7}));
  EXPECT_EQ(values.data(), memory);
}

TEST(Values, ThatSomebodyHoldsStayAsTheyAre) {
  const Values held{1, 2, 3};
  EXPECT_EQ(all(7, 3, held), (Values{7, 7, 7}));
  EXPECT_EQ(held, (Values{1, 2, 3}));
}

TEST(Values, AreAsManyAsAskedForWhateverIsSpare) {
  EXPECT_EQ(all(7, 2, {1, 2, 3}), (Values{7, 7}));
  EXPECT_EQ(all(7, 2, {}), (Values{7, 7}));
  EXPECT_TRUE(all(7, 0, {1}).empty());
}

}  // namespace
}  // namespace moshpit
