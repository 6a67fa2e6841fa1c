#include "auto/local_weights.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <vector>

namespace moshpit {
namespace {

TEST(LocalWeights, ThePullOfADeviceShrinksByWhatItHasUndone) {
  constexpr std::size_t size = 512;
  std::vector<float> on_host(size);
  std::vector<float> on_device(size, 108);
  TrainedModel model;
  model.parameters = on_host;
  model.fetch = [&](auto) { std::ranges::copy(on_device, on_host.begin()); };
  model.store = [&](auto) { on_device = on_host; };
  model.device.emplace();
  RunPlan plan;
  plan.changes = size;
  const FragmentShapes shapes(plan);
  LocalWeights weights(shapes, model);
  OwnChange change(shapes.range(0), shapes.chunks(0), std::vector<float>(size, 100));

  weights.pass({&change, 1}, {PassOrder{PassOrder::Kind::pack, Codec::int8}});
  change.step_ended(std::vector<float>(size, 102), change.take_work().value().change, {0.5, 0});
  std::ranges::fill(on_device, 104.0F);
  weights.pass({&change, 1}, {PassOrder()});
  EXPECT_NEAR(on_device[0], 102.5, 0.1);
}

}  // namespace
}  // namespace moshpit
