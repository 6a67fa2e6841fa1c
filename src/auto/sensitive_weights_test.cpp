#include "auto/sensitive_weights.hpp"

#include <algorithm>
#include <gtest/gtest.h>

namespace moshpit {
namespace {

using List = std::vector<Magnified>;

// Of a matrix that begins at the parameter 1000. The summary has its rows, then its columns.
List sensitive_in(std::vector<float> rows, const std::vector<float>& columns) {
  const std::size_t count = rows.size();
  const std::size_t elements = count * columns.size();
  rows.insert(rows.end(), columns.begin(), columns.end());
  return sensitive_weights({.summary = rows,
                            .read = {},
                            .write = {},
                            .axes = {{1000, elements, 0, count, columns.size()},
                                     {1000, elements, count, columns.size(), 1}}});
}

TEST(SensitiveWeights, AColumnGetsTheFourthRootOfItsExcess) {
  EXPECT_EQ(sensitive_in({1, 1}, {1, 15, 1, 17, 1, 1e4, 1, 1, 1e30F, 1}),
            (List{{1003, 10, 2, 1}, {1005, 10, 2, 3}, {1008, 10, 2, 4}}));
}

TEST(SensitiveWeights, ARowCountsOnlyIfItSharesItsBlocks) {
  EXPECT_EQ(sensitive_in({1, 300, 1}, std::vector<float>(20, 1)), (List{{1020, 1, 20, 2}}));
  EXPECT_EQ(sensitive_in({1, 300, 1}, std::vector<float>(128, 1)), List());
}

TEST(SensitiveWeights, UnusedLinesDoNotMakeTheOthersStandOut) {
  EXPECT_EQ(sensitive_in({1}, {0, 0, 0, 0, 0, 1, 1, 300}), (List{{1007, 8, 1, 2}}));
  EXPECT_EQ(sensitive_in({0}, {0, 0}), List());
}

// If only some of them were magnified, the others would be rounded more coarsely than without.
TEST(SensitiveWeights, NoneStandsOutAmongManyLargeOnes) {
  std::vector<float> columns(1000, 1);
  std::fill_n(columns.begin(), 32, 1e4F);
  EXPECT_EQ(sensitive_in({1}, columns).size(), 32);
  columns[32] = 1e4;
  EXPECT_EQ(sensitive_in({1}, columns), List());
}

}  // namespace
}  // namespace moshpit
