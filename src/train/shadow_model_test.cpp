#include "train/shadow_model.hpp"

#include <gtest/gtest.h>
#include <vector>

namespace moshpit {
namespace {

// On a device, each read is a wait.
TEST(ShadowModel, ReadsTheBuffersOnlyWhenItHandsTheFirstFragmentOver) {
  std::vector<float> parameters(1U << 16U);
  std::vector<float> buffers(4);
  int reads = 0;
  TrainedModel model;
  model.parameters = parameters;
  model.statistics = buffers;
  model.fetch = [&](auto part) { reads += part.data() == buffers.data() ? 1 : 0; };
  RunPlan plan;
  plan.fragments = 2;
  ShadowModel shadow(plan, model);
  for (const bool is_held : {true, false}) {
    reads = 0;
    shadow.hold(0, is_held);
    shadow.expect_average(1, 0.5);
    ASSERT_TRUE(shadow.exchange(FragmentSet().set(0)));
    EXPECT_EQ(reads, is_held ? 0 : 1);
  }
}

}  // namespace
}  // namespace moshpit
