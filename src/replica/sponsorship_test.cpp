#include "replica/sponsorship.hpp"

#include <gtest/gtest.h>

#include "base/norms.hpp"
#include "codec/packing.hpp"

namespace moshpit {
namespace {

// The verdict on an update of this norm, and its scale. The sponsor's usual one is 1, and its
// weights have a norm of 100.
std::pair<WorkVerdict, double> judged(double norm, std::uint16_t setup) {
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
  const std::vector<FollowerWork> work = sponsorship.take_work();
  return {verdict, work.empty() ? 0 : work[0].scale};
}

TEST(Sponsorship, ALargeUpdateIsScaledDown) {
  EXPECT_EQ(judged(4, 1), std::pair(WorkVerdict::counts, 1.0));
  EXPECT_EQ(judged(8, 1), std::pair(WorkVerdict::counts, 0.5));
  EXPECT_EQ(judged(32, 1), std::pair(WorkVerdict::excused, 0.125));
}

TEST(Sponsorship, AnOutlierThatOtherDataCannotExplainIsLeftOut) {
  EXPECT_EQ(judged(8, 3), std::pair(WorkVerdict::counts, 0.5));
  EXPECT_EQ(judged(32, 3), std::pair(WorkVerdict::outlier, 0.0));
  EXPECT_EQ(judged(1000, 1), std::pair(WorkVerdict::outlier, 0.0));
}

}  // namespace
}  // namespace moshpit
