#include "auto/follower_share.hpp"

#include <gtest/gtest.h>

namespace moshpit {
namespace {

TEST(FollowerShare, ALargeChangeIsScaledDownAlthoughNobodyElseHasWeight) {
  RunPlan plan;
  plan.mode = TrainingMode::automatic;
  plan.elements = plan.changes = 256;
  plan.fragments = 1;
  const FragmentShapes shapes(plan);
  const ChunkTensors tensors = shapes.chunks(0)[0].tensors;
  std::vector<float> values(plan.changes, 8);
  const Packed theirs{plan.changes,
                      {pack(tensors, values, Codec::int8, 1).value_or(PackedChunk())}};
  FollowerShare share(shapes, plan.weight_limit);
  share.add({.change = theirs, .samples = 10, .took = Duration{1}, .scale = 0.25});

  StepRequest request;
  request.weight = 0;
  Packed change = packed_zeros(shapes.chunks(0), Codec::int8);
  share.mix_into(request, change, Duration{1});
  unpack(tensors, {Codec::int8, change.chunks[0].bytes.view(), 1}, {}, values);
  EXPECT_NEAR(values[0], 2, 0.1);
}

}  // namespace
}  // namespace moshpit
