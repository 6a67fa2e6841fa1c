// What holds for int2 and int1 only.
#include "codec/few_bits.hpp"

#include <cstring>

#include "test/support/on_every_target.hpp"

namespace moshpit {
namespace {

class FewBits : public OnEveryTarget {
 protected:
  static constexpr std::array both{Codec::int2, Codec::int1};

  static std::vector<float> rounded(Codec codec, const std::vector<float>& values) {
    return decoded(codec, encoded(codec, values), values.size());
  }

  // The squared error, as a part of the squared values.
  static double relative_error(Codec codec, const std::vector<float>& values) {
    const auto back = rounded(codec, values);
    double error = 0;
    double squares = 0;
    for (std::size_t i = 0; i < values.size(); ++i) {
      error += std::pow(double{values[i]} - back[i], 2);
      squares += std::pow(double{values[i]}, 2);
    }
    return error / squares;
  }
};
MOSHPIT_ON_EVERY_TARGET(FewBits);

TEST(BitsPerValue, AreThoseOfWholeBlocks) {
  for (const Codec codec : all_codecs) {
    EXPECT_EQ(bits_per_value(codec) * codec_block, 8 * encoded_size(codec, codec_block));
  }
}

TEST_P(FewBits, AShortBlockIsAScaleAndShortPlanes) {
  const std::vector<float> values{1, -1, 3, -3};
  EXPECT_EQ(encoded(Codec::int2, values), to_bytes("\x80\x3f\x0a\x0c"));
  EXPECT_EQ(encoded(Codec::int1, values), (Bytes{std::byte{0}, std::byte{0x40}, std::byte{0x0a}}));
  for (const Codec codec : both) EXPECT_NEAR(rounded(codec, {-1e-6F})[0], -1e-6, 1e-6 / 256);
}

// The best uniform quantizers of a normal distribution lose 0.119 and 0.363.
TEST_P(FewBits, NormalValuesOfAnyMagnitudeLoseTheLeastPossible) {
  for (const float factor : {1e-35F, 1e-20F, 1.0F, 1e20F, 1e37F}) {
    auto values = difficult_vectors(8192).front();
    multiply(values, factor);
    EXPECT_NEAR(relative_error(Codec::int2, values), 0.119, 0.01) << factor;
    EXPECT_NEAR(relative_error(Codec::int1, values), 0.363, 0.02) << factor;
  }
}

TEST_P(FewBits, RoundingIsAContractionAndTheSecondBitNeverHurts) {
  for (std::size_t length = 1; length <= few_bits_block; ++length) {
    for (const auto& values : difficult_vectors(length)) {
      const float largest = largest_in_block(values, 0);
      if (largest < 0x1p-118F) continue;
      for (const Codec codec : both) ASSERT_LT(relative_error(codec, values), 1 - 1.0 / 129);
      if (largest > 1e38F) continue;  // int2 limits its scale
      ASSERT_LE(relative_error(Codec::int2, values), relative_error(Codec::int1, values) + 1e-4);
    }
  }
}

TEST_P(FewBits, ZerosBesideOtherValuesHaveNoBias) {
  for (const Codec codec : both) {
    Random random(1);
    std::vector<float> values(few_bits_block);
    std::vector<int> balance(few_bits_block);
    for (int draw = 0; draw < 1000; ++draw) {
      values[0] = static_cast<float>(random.normal());
      const auto back = rounded(codec, values);
      for (std::size_t i = 1; i < back.size(); ++i) balance[i] += back[i] > 0 ? 1 : -1;
    }
    for (const int surplus : balance) ASSERT_LT(std::abs(surplus), 150);
  }
}

TEST_P(FewBits, AForeignScaleIsAcceptedIfAllItsLevelsAreFinite) {
  constexpr std::size_t length = few_bits_block + 1;
  for (const Codec codec : both) {
    for (const unsigned scale : {0U, 1U, 0x7eaaU, 0x7eabU, 0x7f7fU, 0x7f80U, 0x7fc0U, 0xbf80U}) {
      Bytes bytes(encoded_size(codec, length), std::byte{1});
      std::memcpy(&bytes[encoded_size(codec, few_bits_block)], &scale, 2);
      const bool is_sound = scale < 0x8000 && std::isfinite(decoded(codec, bytes, length).back());
      EXPECT_EQ(all_finite(codec, bytes, length), is_sound) << scale;
    }
  }
}

}  // namespace
}  // namespace moshpit
