#include "auto/local_model.hpp"

#include <gtest/gtest.h>
#include <vector>

namespace moshpit {
namespace {

// On a device, each read is a wait.
TEST(LocalModel, ReadsTheBuffersOnlyWhenItPacksTheFirstFragment) {
  std::vector<float> parameters(1U << 16U);
  std::vector<float> buffers(4);
  int reads = 0;
  TrainedModel model;
  model.parameters = parameters;
  model.statistics = buffers;
  model.fetch = [&](auto part) { reads += part.data() == buffers.data() ? 1 : 0; };
  RunPlan plan;
  plan.changes = parameters.size();
  plan.fragments = 2;
  const FragmentShapes shapes(plan);
  LocalModel local(shapes, model);
  const PassOrder packs{PassOrder::Kind::pack};
  for (const bool is_held : {true, false}) {
    reads = 0;
    local.hold(0, is_held);
    ASSERT_GT(local.exchange({packs, packs}), 0U);
    EXPECT_EQ(reads, is_held ? 0 : 1);
  }
}

}  // namespace
}  // namespace moshpit
