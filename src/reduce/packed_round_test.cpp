#include "reduce/packed_round.hpp"

#include <gtest/gtest.h>

#include "base/norms.hpp"
#include "test/support/round_table.hpp"

namespace moshpit {
namespace {

constexpr std::size_t packed_length = 1024;

Member packed_member(float value, Codec codec, double weight) {
  Packed change{packed_length, {}};
  for (const ChunkShape& shape : chunk_shapes(packed_length, {})) {
    change.chunks.push_back(pack({}, std::vector(shape.elements, value), codec, 1).value());
  }
  return WeightedVector::of_packed(std::move(change), weight);
}

std::vector<float> mean_at(const RoundTable& table, std::size_t member) {
  std::vector<float> values(packed_length);
  const auto shapes = chunk_shapes(packed_length, {});
  for (std::size_t i = 0; i < shapes.size(); ++i) {
    const PackedChunk& chunk = table.result(member).packed.chunks[i];
    add_packed({}, {chunk.codec, chunk.bytes.view(), 1},
               std::span(values).subspan(shapes[i].tensors.first, shapes[i].elements));
  }
  return values;
}

double distance_from(float value, const std::vector<float>& values) {
  return distance_between(values, std::vector(values.size(), value)) / std::sqrt(values.size());
}

TEST(PackedRound, MembersWithDifferentCodecsGetOneMeanAlthoughAnOwnerDies) {
  RoundTable table({packed_member(1, Codec::int4, 1), packed_member(5, Codec::int8, 3),
                    packed_member(100, Codec::int1, 1)},
                   {true, true, true}, 1e6, Codec::int8);
  table.crash(2);
  table.close_links_of(2);
  Random random(1);
  table.finish(random);
  EXPECT_LT(distance_from(4, mean_at(table, 0)), 0.1);
  EXPECT_EQ(mean_at(table, 0), mean_at(table, 1));
}

TEST(PackedRound, TheScalesTellTheNormInEveryCodec) {
  Random random(1);
  std::vector<float> values(1000);
  for (float& value : values) value = static_cast<float>(random.normal());
  const std::array<std::size_t, 3> starts{0, 20, 700};
  const ChunkShape shape{{starts, 0}, values.size()};
  for (const Codec codec : {Codec::int1, Codec::int2, Codec::int4, Codec::int8}) {
    const PackedChunk chunk = pack(shape.tensors, values, codec, 1).value();
    std::vector<float> sent(values.size());
    add_packed(shape.tensors, {codec, chunk.bytes.view(), 1}, sent);
    const double estimate = std::sqrt(packed_squares(shape, codec, chunk.bytes.view()));
    EXPECT_NEAR(estimate / norm_of(sent), 1, 0.2) << name_of(codec);
  }
}

TEST(PackedRound, AMalformedChunkIsRefusedAndItsSenderNamed) {
  Member bad = packed_member(100, Codec::int8, 1);
  bad.packed.chunks[0].codec = Codec::int1;
  RoundTable table({packed_member(1, Codec::int8, 1), bad}, {true, false}, 1e6, Codec::int8);
  Random random(1);
  table.finish(random);
  ASSERT_EQ(table[0].losses().size(), 1U);
  EXPECT_EQ(table[0].losses()[0].reason, LossReason::refused);
  EXPECT_NEAR(mean_at(table, 0)[0], 1, 0.05);
}

}  // namespace
}  // namespace moshpit
