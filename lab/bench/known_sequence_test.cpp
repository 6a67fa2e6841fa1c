#include "lab/bench/known_sequence.hpp"

#include <gtest/gtest.h>
#include <limits>
#include <vector>

namespace moshpit {
namespace {

TEST(ErrorOfMean, IsSeenWhereverItIs) {
  const std::vector<KnownSequence> members{{1, 5}, {2, 5}};
  std::vector<float> mean(3000);
  std::vector<double> sums(mean.size());
  for (const KnownSequence& member : members) member.add_to(sums, 0);
  for (std::size_t i = 0; i < mean.size(); ++i) mean[i] = static_cast<float>(sums[i] / 2);
  EXPECT_LT(error_of_mean(mean, 0, members), 1e-7);
  EXPECT_GT(error_of_mean(mean, 1, members), 0.1) << "in a neighbour's place";
  EXPECT_EQ(error_of_mean(mean, 0, {}), 1) << "of nobody";
  mean[2999] += 0.25f;
  EXPECT_NEAR(error_of_mean(mean, 0, members), 0.25, 1e-6);
  mean[2000] = std::numeric_limits<float>::quiet_NaN();
  EXPECT_EQ(error_of_mean(mean, 0, members), 1);
}

}  // namespace
}  // namespace moshpit
