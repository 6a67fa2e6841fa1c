#include "auto/fisher_weights.hpp"

#include <array>
#include <gtest/gtest.h>
#include <vector>

#include "codec/packing.hpp"

namespace moshpit {
namespace {

// A matrix of 2 rows and 3 columns, after 4 other parameters.
constexpr std::array<SecondMoments::Axis, 2> matrix_axes{{{4, 6, 0, 2, 3}, {4, 6, 2, 3, 1}}};

// What becomes of a change of 1 in the parameters from `first` to 11.
std::vector<float> factors(const std::vector<float>& own, const std::vector<float>& mean,
                           std::size_t first = 0) {
  std::vector<float> values(11 - first, 1);
  const std::vector<ChunkShape> shapes = chunk_shapes(values.size(), {});
  Packed change{values.size(), {pack(shapes[0].tensors, values, Codec::int8, 1).value()}};
  FisherWeights(matrix_axes, own, mean).apply(first, shapes, change, Codec::int8);
  unpack(shapes[0].tensors, {Codec::int8, change.chunks[0].bytes.view(), 1}, {}, values);
  return values;
}

void expect_near(const std::vector<float>& values, const std::vector<float>& expected) {
  ASSERT_EQ(values.size(), expected.size());
  for (std::size_t i = 0; i < values.size(); ++i) EXPECT_NEAR(values[i], expected[i], 0.03) << i;
}

TEST(FisherWeights, RowsAndColumnsCountAlikeAndTwoPeersAddUpToTheWholeChange) {
  const std::vector<float> mean(5, 2);
  expect_near(factors({4, 0, 4, 2, 0}, mean), {1, 1, 1, 1, 2, 1.5, 1, 1, 0.5, 0, 1});
  expect_near(factors({0, 4, 0, 2, 4}, mean), {1, 1, 1, 1, 0, 0.5, 1, 1, 1.5, 2, 1});
}

TEST(FisherWeights, AFragmentMayBeginWithinARow) {
  expect_near(factors({4, 0, 4, 2, 0}, std::vector<float>(5, 2), 5), {1.5, 1, 1, 0.5, 0, 1});
}

TEST(FisherWeights, APeerThatHadLittleWeightInTheMeanCountsAtMostFourTimes) {
  expect_near(factors({90, 90, 90, 90, 90}, {1, 1, 1, 1, 0}, 4), {4, 4, 2.5, 4, 4, 2.5, 1});
}

TEST(FisherWeights, EqualDataLeaveTheChangeAsItIs) {
  const std::vector<float> mean(5, 1);
  EXPECT_EQ(factors({1.2F, 0.8F, 1.1F, 1, 0.9F}, mean), factors(mean, mean));
}

}  // namespace
}  // namespace moshpit
