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

// Otherwise the other peers would give up waiting for a peer that returns from a pause.
TEST(LocalWeights, TheAveragingSideMayRunBetweenTheFragmentsOfALargeModel) {
  std::vector<float> values(5'000'000);
  RunPlan plan;
  plan.changes = values.size();
  plan.fragments = 2;
  const FragmentShapes shapes(plan);
  std::vector<OwnChange> changes;
  changes.reserve(plan.fragments);
  for (std::uint32_t i = 0; i < plan.fragments; ++i) {
    changes.emplace_back(shapes.range(i), shapes.chunks(i),
                         std::vector<float>(shapes.range(i).size()));
  }
  std::vector<bool> first_is_packed;
  TrainedModel model;
  model.parameters = values;
  model.parameters_in_place = [&] {
    first_is_packed.push_back(changes[0].has_work_in(Codec::int1));
    return std::vector{std::span(values)};
  };

  LocalWeights(shapes, model).pass(changes, {2, PassOrder{PassOrder::Kind::pack, Codec::int1}});
  EXPECT_EQ(first_is_packed, (std::vector{false, true}));
}

}  // namespace
}  // namespace moshpit
