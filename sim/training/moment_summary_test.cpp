#include "sim/training/moment_summary.hpp"

#include <gtest/gtest.h>

namespace moshpit::sim {
namespace {

TEST(MomentSummary, ScalesRowsAndKeepsTheirProportions) {
  MomentSummary sharing({{1, 2, 2}});
  std::vector<float> moments{9, 1, 3, 3, 1};
  std::vector<float> summary(4);
  sharing.read(moments, 0.5, summary);
  EXPECT_EQ(summary, (std::vector<float>{4, 4, 4, 4}));
  sharing.write(std::vector<float>{8, 2, 5, 5}, 0.5, moments);
  EXPECT_EQ(moments, (std::vector<float>{9, 2, 6, 1.5, 0.5}));
}

TEST(MomentSummary, GivesANewcomerTheMeans) {
  std::vector<float> moments(4);
  MomentSummary({{0, 2, 2}}).write(std::vector<float>{6, 2, 2, 6}, 0.5, moments);
  EXPECT_EQ(moments, (std::vector<float>{1.5, 4.5, 0.5, 1.5}));
}

}  // namespace
}  // namespace moshpit::sim
