#include "replica/sponsorship.hpp"

#include <gtest/gtest.h>

#include "codec/packing.hpp"

namespace moshpit {
namespace {

// The weight of 100 samples with an update of this norm. The sponsor's usual one is 1, and its
// weights have a norm of 100.
double weight_of_follower(double norm, std::uint16_t setup) {
  RunPlan plan;
  plan.mode = TrainingMode::automatic;
  plan.elements = plan.changes = 256;
  plan.fragments = 1;
  const ReplicaLayout layout(plan);
  Provenance sponsor;
  sponsor.setup = 1;
  sponsor.sketch = sketch_of(std::vector<float>{100});
  sponsor.gauges[update_gauge].usual = {1, 1};
  Sponsorship sponsorship(layout, 0, {});
  const Packed change = packed_zeros(chunk_shapes(plan.changes, {}), Codec::int1);
  for (const ReplicaLayout::Piece& piece : layout.pieces())
    EXPECT_TRUE(sponsorship.collect(piece, ReplicaLayout::encoded(piece, change)));
  const WorkVerdict verdict =
      sponsorship.submit({.update = {norm, 1}, .samples = 100, .setup = setup}, sponsor, 1, {});
  return verdict == WorkVerdict::outlier ? 0 : sponsorship.take_work().at(0).samples;
}

TEST(Sponsorship, ALargeUpdateCountsLess) {
  EXPECT_DOUBLE_EQ(weight_of_follower(4, 1), 100);
  EXPECT_DOUBLE_EQ(weight_of_follower(8, 1), 50);
  EXPECT_DOUBLE_EQ(weight_of_follower(40, 1), 10);
}

TEST(Sponsorship, AnOutlierThatOtherDataCannotExplainIsLeftOut) {
  EXPECT_DOUBLE_EQ(weight_of_follower(8, 3), 50);
  EXPECT_EQ(weight_of_follower(40, 3), 0);
  EXPECT_EQ(weight_of_follower(1000, 1), 0);
}

}  // namespace
}  // namespace moshpit
