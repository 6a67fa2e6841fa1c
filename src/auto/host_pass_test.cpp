#include "auto/host_pass.hpp"

#include <cmath>
#include <functional>
#include <gtest/gtest.h>

#include "auto/replica.hpp"
#include "base/norms.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

// A fragment that several threads may share, with tensors that end anywhere. The plain operations
// of codec/packing.hpp say what the fused ones must give.
class LargeFragment : public testing::Test {
 protected:
  static constexpr std::size_t size = 9'000'001;

  std::vector<float> drawn() {
    std::vector<float> values(size);
    for (float& value : values) value = static_cast<float>(random.below(1000)) / 1000 - 0.5F;
    return values;
  }
  Packed packed(std::span<const float> values, std::uint32_t seed) const {
    Packed all{size, {}};
    for (const auto& [tensors, elements] : chunks) {
      const auto part = values.subspan(tensors.first, elements);
      all.chunks.push_back(pack(tensors, part, Codec::int1, seed++).value_or(PackedChunk()));
    }
    return all;
  }
  void add(const Packed& change, double factor, std::span<float> values) const {
    for (std::size_t i = 0; i < chunks.size(); ++i) {
      add_packed(chunks[i].tensors, {Codec::int1, change.chunks[i].bytes.view(), factor},
                 values.subspan(chunks[i].tensors.first, chunks[i].elements));
    }
  }

  std::vector<std::size_t> starts{3, 1000, 70'001, 5'000'000};
  std::vector<ChunkShape> chunks = chunk_shapes(size, starts);
  Random random{1};
};

TEST_F(LargeFragment, OnePassAppliesAMeanAndPacksWhatIsLeft) {
  std::vector<float> weights = drawn();
  const Values anchor = drawn();
  Pass pass{{0, size}, chunks, {PassOrder::Kind::pack, Codec::int1, 7}, anchor, anchor};
  pass.means = {packed(drawn(), 1)};
  pass.taken = {{packed(drawn(), 2), 0.5}};
  pass.beyond = 0.25;
  std::vector<float> expected = weights;
  add(pass.means[0], 1.25, expected);
  add(pass.taken[0].work, -0.5, expected);

  const PassResult result = pass_on_host(pass, WeightMemory::of_floats({weights}));
  EXPECT_LT(distance_between(weights, expected), 1e-4 * norm_of(expected));
  std::vector<float> change(size);
  std::ranges::transform(weights, anchor, change.begin(), std::minus());
  EXPECT_NEAR(std::sqrt(result.squares) / norm_of(change), 1, 1e-5);
  EXPECT_NEAR(norm_of(result.change) / norm_of(change), 1, 0.4);
  const Packed plain = packed(change, 7);
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    ASSERT_TRUE(same_bytes(result.packed.chunks[i].bytes.view(), plain.chunks[i].bytes.view()));
  }
}

// Otherwise a peer that has loaded the anchor would seem to differ from those that computed it.
TEST_F(LargeFragment, AnAnchorIsSketchedAlikeHoweverItWasMade) {
  RunPlan plan;
  plan.mode = TrainingMode::automatic;
  plan.elements = plan.changes = size;
  const FragmentShapes shapes(plan);
  chunks.assign(shapes.chunks(0).begin(), shapes.chunks(0).end());
  std::vector<float> expected = drawn();
  Replica computed(plan, shapes, {Values(expected)}, 0);
  Replica loaded(plan, shapes, {Values(expected)}, 0);
  const Packed mean = packed(drawn(), 1);
  add(mean, 1, expected);

  computed.add_mean(0, mean);
  loaded.advance_to(0, expected);
  EXPECT_TRUE(std::ranges::equal(computed.anchor(0), expected));
  EXPECT_TRUE(computed.note_movement(0) && loaded.note_movement(0));
  EXPECT_EQ(computed.lineage(0).provenance({}, {}).sketch,
            loaded.lineage(0).provenance({}, {}).sketch);
}

}  // namespace
}  // namespace moshpit
