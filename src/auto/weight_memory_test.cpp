#include "auto/weight_memory.hpp"

#include <cmath>
#include <gtest/gtest.h>
#include <numeric>

#include "codec/codec.hpp"

namespace moshpit {
namespace {

class WeightMemoryTest : public ::testing::TestWithParam<Codec> {
 protected:
  // A tensor whose memory holds these values.
  TensorView view_of(std::span<const float> values, std::vector<TensorView::Dimension> dimensions) {
    bytes_.resize(encoded_size(GetParam(), values.size()));
    encode(GetParam(), values, bytes_);
    return {bytes_.data(), GetParam(), std::move(dimensions)};
  }
  static std::vector<float> first_of(const WeightMemory& memory, std::size_t count) {
    std::vector<float> room(count);
    const std::span<float> values = memory.read(0, room);
    return {values.begin(), values.end()};
  }

 private:
  Bytes bytes_;
};

TEST_P(WeightMemoryTest, EveryRangeOfAChannelsLastTensorIsReadAndWrittenInItsOrder) {
  std::vector<float> stored(12);
  std::iota(stored.begin(), stored.end(), 0.0F);
  const std::vector<float> in_order{20, 0, 3, 1, 4, 2, 5, 6, 9, 7, 10, 8, 11};
  for (std::size_t end = 1; end <= in_order.size(); ++end) {
    for (std::size_t first = 0; first < end; ++first) {
      float scalar = 20;
      const WeightMemory memory({{&scalar, Codec::fp32, {}},
                                 {nullptr, Codec::fp32, {{0, 1}}},
                                 view_of(stored, {{2, 6}, {3, 1}, {1, 6}, {2, 3}})});
      std::vector<float> room(end - first);
      const std::span<float> values = memory.read(first, room);
      for (float& value : values) value += 100;
      memory.write(first, values, first);
      std::vector<float> expected = in_order;
      for (std::size_t i = first; i < end; ++i) expected[i] += 100;
      ASSERT_EQ(first_of(memory, expected.size()), expected) << first << " to " << end;
    }
  }
}

TEST_P(WeightMemoryTest, ChangesBelowThePrecisionAddUpInEachWeight) {
  std::vector<float> room(16, 1);
  const WeightMemory memory({view_of(room, {{room.size(), 1}})});
  for (std::uint64_t seed = 0; seed < 4000; ++seed) {
    const std::span<float> values = memory.read(0, room);
    for (float& value : values) value += 2e-4F;
    memory.write(0, values, seed);
  }
  for (const float value : first_of(memory, room.size())) EXPECT_NEAR(value, 1.8, 0.3);
}

INSTANTIATE_TEST_SUITE_P(Types, WeightMemoryTest,
                         ::testing::Values(Codec::fp32, Codec::fp16, Codec::bf16));

// The next pack must find it, so that the work is dropped.
TEST(WeightMemory, ANaNOfSixteenBitsOutlastsAWrite) {
  for (const Codec type : {Codec::fp16, Codec::bf16}) {
    std::uint16_t bits = 0x7fff;
    float room = 0;
    const WeightMemory memory({TensorView{&bits, type, {}}});
    memory.write(0, memory.read(0, {&room, 1}), 1);
    EXPECT_TRUE(std::isnan(memory.read(0, {&room, 1})[0]));
  }
}

}  // namespace
}  // namespace moshpit
