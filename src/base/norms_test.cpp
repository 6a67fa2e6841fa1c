#include "base/norms.hpp"

#include <cmath>
#include <gtest/gtest.h>
#include <vector>

namespace moshpit {
namespace {

TEST(Norms, AreEuclideanAndDoNotOverflow) {
  const std::vector<float> values(25, 3e38F);
  EXPECT_DOUBLE_EQ(norm_of(values), 5 * double{3e38F});
  EXPECT_DOUBLE_EQ(distance_between(values, std::vector<float>(25, -3e38F)), 10 * double{3e38F});
}

TEST(Norms, ASketchShowsOneChangedValueAndAUniformShift) {
  const std::vector<float> zeros(100'003);
  std::vector<float> last_changed = zeros;
  last_changed.back() = 1;
  EXPECT_NEAR(distance_between(sketch_of(zeros), sketch_of(last_changed)), 1, 0.3);
  const std::vector<float> ones(zeros.size(), 1);
  EXPECT_NEAR(distance_between(sketch_of(zeros), sketch_of(ones)) / norm_of(ones), 1, 0.6);
}

}  // namespace
}  // namespace moshpit
