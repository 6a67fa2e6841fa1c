// int4 against plain arithmetic: its layout, its error bound per block, and foreign scales.
#include "codec/int4.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <vector>

#include "test/support/on_every_target.hpp"

namespace moshpit {
namespace {

class Int4 : public OnEveryTarget {};
MOSHPIT_ON_EVERY_TARGET(Int4);

float largest_of_64(const std::vector<float>& values, std::size_t element) {
  const std::size_t first = element / 64 * 64;
  float largest = 0;
  for (std::size_t i = first; i < std::min(first + 64, values.size()); ++i) {
    largest = std::max(largest, std::abs(values[i]));
  }
  return largest;
}

TEST_P(Int4, ABlockIsAScaleAndPairsOfSteps) {
  std::vector<float> values(64 + 1, 0.0F);
  values[0] = -7;
  values[1] = 2.5F;  // ties go to the even step
  values[32] = 3.5F;
  values[63] = -1;
  values[64] = 14;
  Bytes expected(34 + 34);
  expected[0] = std::byte{0x80};  // 1.0
  expected[1] = std::byte{0x3f};
  expected[2] = std::byte{0x49};
  expected[3] = std::byte{0x02};
  expected[33] = std::byte{0xf0};
  expected[35] = std::byte{0x40};  // 2.0
  expected[36] = std::byte{0x07};
  EXPECT_EQ(encoded(Codec::int4, values), expected);
}

TEST_P(Int4, EveryValueIsWhatPlainArithmeticSaysAndWithinItsBlocksBound) {
  for (const auto& values : difficult_vectors(3 * codec_block + 77)) {
    const auto back = decoded(Codec::int4, encoded(Codec::int4, values), values.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
      const float largest = largest_of_64(values, i);
      const auto scale =
          std::bit_cast<float>(std::bit_cast<std::uint32_t>(largest / 7) & 0xffff0000U);
      const bool vanishes = scale < std::numeric_limits<float>::min();
      ASSERT_EQ(back[i], vanishes ? 0 : scale * std::nearbyint(values[i] * (1 / scale)));
      ASSERT_NEAR(back[i], values[i], encoding_error(Codec::int4, values[i], largest));
    }
  }
}

TEST_P(Int4, TheEndsOfTheRange) {
  for (const float value : {1e-45F, 0x1p-124F, 0x1p-123F, std::numeric_limits<float>::max()}) {
    const std::vector<float> values = {value, -value};
    const auto back = decoded(Codec::int4, encoded(Codec::int4, values), 2);
    EXPECT_NEAR(back[0], value, encoding_error(Codec::int4, value, value));
    EXPECT_EQ(back[1], -back[0]);
    EXPECT_EQ(back[0] == 0, value < 0x1p-123F) << value;
  }
  EXPECT_EQ(encoding_error(Codec::int4, 1, 139), 10);
}

// Whether a chunk passes whose last block has this bf16 scale, and this step as its last element.
bool accepts_int4(unsigned scale, int step) {
  constexpr std::size_t length = codec_block + 2 * int4_block;
  Bytes bytes(encoded_size(Codec::int4, length));
  bytes[bytes.size() - 34] = static_cast<std::byte>(scale);
  bytes[bytes.size() - 33] = static_cast<std::byte>(scale >> 8U);
  bytes.back() = static_cast<std::byte>(step * 16);
  return all_finite(Codec::int4, bytes, length);
}

TEST_P(Int4, ForeignScalesAreChecked) {
  for (const int step : {0, 1, 7, -7, -8}) {
    for (const unsigned scale : {0x0000U, 0x0001U, 0x3f80U, 0x7dffU}) {
      EXPECT_TRUE(accepts_int4(scale, step)) << scale;
    }
    // Below zero, infinite and NaN.
    for (const unsigned scale : {0x8001U, 0xbf80U, 0x7f80U, 0xff80U, 0x7fc0U}) {
      EXPECT_FALSE(accepts_int4(scale, step)) << scale;
    }
  }
  EXPECT_TRUE(accepts_int4(0x7e00, -7));  // 2^125
  EXPECT_FALSE(accepts_int4(0x7e00, -8));
}

}  // namespace
}  // namespace moshpit
