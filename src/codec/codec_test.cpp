// What holds for every codec.
#include "codec/codec.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "test/support/on_every_target.hpp"

namespace moshpit {
namespace {

class Codecs : public OnEveryTarget {};
MOSHPIT_ON_EVERY_TARGET(Codecs);

// Empty, less than a vector, and around one block and several.
constexpr std::size_t lengths[] = {0, 1, 7, 63, 64, 511, 512, 513, 1000, 4096, 5001};

// Byte by byte: 0 and -0 differ, and NaN is like itself.
template <class Item>
bool same_bits(const std::vector<Item>& one, const std::vector<Item>& other) {
  return one.size() == other.size() &&
         (one.empty() || std::memcmp(one.data(), other.data(), one.size() * sizeof(Item)) == 0);
}

TEST(EncodedSize, IsWhatTheHeaderSays) {
  EXPECT_EQ(encoded_size(Codec::fp32, 1000), 4000u);
  EXPECT_EQ(encoded_size(Codec::fp16, 1000), 2000u);
  EXPECT_EQ(encoded_size(Codec::bf16, 1000), 2000u);
  EXPECT_EQ(encoded_size(Codec::int8, 0), 0u);
  EXPECT_EQ(encoded_size(Codec::int8, codec_block), 4 + codec_block);
  EXPECT_EQ(encoded_size(Codec::int8, codec_block + 1), 2 * 4 + codec_block + 1);
  EXPECT_EQ(encoded_size(Codec::fp32, 0xffffffffu), 4 * std::uint64_t{0xffffffffu});
}

TEST_P(Codecs, ErrorsStayWithinTheBoundAndFiniteValuesFinite) {
  for (const std::size_t length : lengths) {
    for (const auto& values : difficult_vectors(length)) {
      for (const Codec codec : all_codecs) {
        const Bytes bytes = encoded(codec, values);
        ASSERT_TRUE(all_finite(codec, bytes, length));
        const auto back = decoded(codec, bytes, length);
        for (std::size_t i = 0; i < length; ++i) {
          const double error = static_cast<double>(back[i]) - static_cast<double>(values[i]);
          const double bound = encoding_error(codec, values[i], largest_in_block(values, i));
          ASSERT_LE(std::abs(error), bound) << name_of(codec) << " of " << values[i];
        }
      }
    }
  }
}

TEST_P(Codecs, EncodingWhatWasDecodedGivesTheSameBytes) {
  for (const std::size_t length : lengths) {
    for (const auto& values : difficult_vectors(length)) {
      for (const Codec codec : all_codecs) {
        const Bytes bytes = encoded(codec, values);
        ASSERT_EQ(bytes, encoded(codec, decoded(codec, bytes, length))) << name_of(codec);
      }
    }
  }
}

TEST_P(Codecs, AllTargetsGiveTheSameBits) {
  for (const auto& values : difficult_vectors(5001)) {
    for (const Codec codec : all_codecs) {
      hwy::SetSupportedTargetsForTest(GetParam());
      const Bytes bytes = encoded(codec, values);
      const auto back = decoded(codec, bytes, values.size());
      hwy::SetSupportedTargetsForTest(0);
      ASSERT_EQ(bytes, encoded(codec, values));
      ASSERT_TRUE(same_bits(back, decoded(codec, bytes, values.size())));
    }
  }
}

// As fp32 of this peer's own and as encoded ones of others, in one sum.
TEST_P(Codecs, SumsAreThoseOfDecodedValues) {
  for (const std::size_t length : lengths) {
    for (const auto& values : difficult_vectors(length)) {
      for (const Codec codec : all_codecs) {
        const Bytes bytes = encoded(codec, values);
        const auto back = decoded(codec, bytes, length);
        const ByteView own = std::as_bytes(std::span(values));
        std::vector<float> sum(length, 7.0f);
        weighted_sum(
            std::vector<WeightedChunk>{
                {codec, bytes, 0.1}, {Codec::fp32, own, 1e-9}, {codec, bytes, 0.7}},
            sum);
        std::vector<float> expected(length);
        for (std::size_t i = 0; i < length; ++i) {
          const double first = 0.1 * back[i], second = 1e-9 * values[i], third = 0.7 * back[i];
          const double both = 0.0 + first + second;
          expected[i] = static_cast<float>(both + third);
        }
        ASSERT_TRUE(same_bits(sum, expected)) << name_of(codec) << ", " << length;
      }
    }
  }
}

TEST_P(Codecs, APieceIsThatPartOfTheWhole) {
  constexpr std::size_t length = 3 * codec_block + 100;
  const auto values = difficult_vectors(length).front();
  for (const Codec codec : all_codecs) {
    const Bytes bytes = encoded(codec, values);
    const auto back = decoded(codec, bytes, length);
    for (std::size_t first = 0; first < length; first += codec_block) {
      for (const std::size_t size : {std::size_t{0}, std::size_t{1}, std::size_t{100},
                                     std::min(codec_block, length - first), length - first}) {
        std::vector<float> piece(size);
        decode(codec, bytes, length, first, piece);
        ASSERT_TRUE(std::equal(piece.begin(), piece.end(), back.begin() + first));
      }
    }
  }
}

TEST_P(Codecs, BytesNeedNotBeAlignedAndNothingIsWrittenBeside) {
  for (const std::size_t length : lengths) {
    const auto values = difficult_vectors(length).front();
    for (const Codec codec : all_codecs) {
      const Bytes bytes = encoded(codec, values);
      constexpr std::byte mark{0xee};
      Bytes shifted(bytes.size() + 2, mark);
      const auto inside = std::span(shifted).subspan(1, bytes.size());
      encode(codec, values, inside);
      ASSERT_EQ(shifted.front(), mark);
      ASSERT_EQ(shifted.back(), mark);
      ASSERT_TRUE(std::equal(inside.begin(), inside.end(), bytes.begin()));
      ASSERT_TRUE(same_bits(decoded(codec, inside, length), decoded(codec, bytes, length)));
      std::vector<float> sum(length);
      std::vector<float> expected(length);
      weighted_sum(std::vector<WeightedChunk>{{codec, inside, 0.3}}, sum);
      weighted_sum(std::vector<WeightedChunk>{{codec, bytes, 0.3}}, expected);
      ASSERT_TRUE(same_bits(sum, expected));
      ASSERT_TRUE(all_finite(codec, inside, length));
    }
  }
}

// One value that is not finite, anywhere.
TEST_P(Codecs, WhatIsNotFiniteIsFoundInForeignBytes) {
  struct Word {
    Codec codec;
    std::uint32_t bits;
    bool finite;
  };
  const Word words[] = {{Codec::fp32, 0x7f800000, false}, {Codec::fp32, 0xff800000, false},
                        {Codec::fp32, 0x7fc00000, false}, {Codec::fp32, 0xff800001, false},
                        {Codec::fp32, 0x7f7fffff, true},  {Codec::fp32, 0x80000001, true},
                        {Codec::fp16, 0x7c00, false},     {Codec::fp16, 0xfc00, false},
                        {Codec::fp16, 0x7e00, false},     {Codec::fp16, 0xfc01, false},
                        {Codec::fp16, 0x7bff, true},      {Codec::fp16, 0xfbff, true},
                        {Codec::bf16, 0x7f80, false},     {Codec::bf16, 0xff80, false},
                        {Codec::bf16, 0x7fc0, false},     {Codec::bf16, 0xff81, false},
                        {Codec::bf16, 0x7f7f, true},      {Codec::bf16, 0xff7f, true}};
  for (const std::size_t length : lengths) {
    for (const Word& word : words) {
      const std::size_t size = encoded_size(word.codec, 1);
      for (std::size_t element = 0; element < length; element += 1 + length / 50) {
        Bytes bytes(encoded_size(word.codec, length));
        std::memcpy(&bytes[element * size], &word.bits, size);
        ASSERT_EQ(all_finite(word.codec, bytes, length), word.finite) << word.bits;
      }
    }
  }
}

TEST_P(Codecs, CopiesWhatIsFiniteAndSeesWhatIsNot) {
  for (const std::size_t length : lengths) {
    for (const auto& values : difficult_vectors(length)) {
      std::vector<float> out(length, 7.0f);
      ASSERT_TRUE(copy_finite(encoded(Codec::fp32, values), out)) << length;
      ASSERT_TRUE(same_bits(out, values)) << length;
    }
    for (std::size_t element = 0; element < length; element += 1 + length / 50) {
      for (const float bad : {std::numeric_limits<float>::quiet_NaN(), -INFINITY}) {
        std::vector<float> values(length, 1.0f);
        values[element] = bad;
        std::vector<float> out(length);
        const ByteView bytes = std::as_bytes(std::span(values));
        ASSERT_FALSE(copy_finite(bytes, out)) << element << " of " << length;
      }
    }
  }
}

TEST(EncodingError, IsWhatThePublicHeaderSays) {
  EXPECT_EQ(encoding_error(Codec::fp32, 3, 5), 0);
  EXPECT_EQ(encoding_error(Codec::fp16, -1, 5), 0x1p-11);
  EXPECT_EQ(encoding_error(Codec::fp16, 1e-8f, 5), 0x1p-25);
  EXPECT_EQ(encoding_error(Codec::fp16, -1e6f, 1e6f), 1e6 - 65504);
  EXPECT_EQ(encoding_error(Codec::bf16, -1, 5), 0x1p-8);
  EXPECT_EQ(encoding_error(Codec::bf16, 0, 5), 0x1p-134);
  EXPECT_EQ(encoding_error(Codec::int8, 1, 253), 1);
  EXPECT_EQ(encoding_error(Codec::int8, 0, 1e-40f), static_cast<double>(1e-40f));
}

TEST_P(Codecs, WhatIsRoundedOffIsTheDifferenceToWhatComesBack) {
  for (const std::size_t length : lengths) {
    for (const auto& values : difficult_vectors(length)) {
      for (const Codec codec : all_codecs) {
        const auto back = decoded(codec, encoded(codec, values), length);
        std::vector<float> wanted(length);
        for (std::size_t i = 0; i < length; ++i) wanted[i] = values[i] - back[i];
        Bytes bytes(encoded_size(codec, length));
        std::vector<float> lost(length, 7.0f);
        encode(codec, values, bytes, lost);
        ASSERT_TRUE(same_bits(lost, wanted)) << name_of(codec) << ", " << length;
        ASSERT_EQ(bytes, encoded(codec, values));
      }
    }
  }
}

TEST_P(Codecs, ValuesAreAddedOneByOneAlsoInPlace) {
  for (const std::size_t length : lengths) {
    const auto vectors = difficult_vectors(length);
    const auto& values = vectors.front();
    const auto& more = vectors.back();
    std::vector<float> wanted(length);
    for (std::size_t i = 0; i < length; ++i) wanted[i] = values[i] + more[i];
    std::vector<float> out(length, 7.0f);
    const bool finite = add_values(values, more, out);
    ASSERT_EQ(finite, std::ranges::all_of(wanted, [](float sum) { return std::isfinite(sum); }));
    ASSERT_TRUE(same_bits(out, wanted)) << length;
    auto in_place = values;
    add_values(in_place, more, in_place);
    ASSERT_TRUE(same_bits(in_place, wanted)) << length;
  }
}

TEST_P(Codecs, WhatIsEncodedMayBeASum) {
  for (const std::size_t length : lengths) {
    const auto vectors = difficult_vectors(length);
    for (const auto& values : vectors) {
      const auto& more = vectors.front();
      std::vector<float> sums(length);
      const bool finite = add_values(values, more, sums);
      for (const Codec codec : all_codecs) {
        Bytes bytes(encoded_size(codec, length));
        std::vector<float> lost(length, 7.0f);
        ASSERT_EQ(encode(codec, values, bytes, lost, more), finite) << name_of(codec);
        if (!finite) continue;
        Bytes wanted(bytes.size());
        std::vector<float> wanted_lost(length);
        encode(codec, sums, wanted, wanted_lost);
        ASSERT_EQ(bytes, wanted) << name_of(codec) << ", " << length;
        ASSERT_TRUE(same_bits(lost, wanted_lost));
      }
    }
  }
}

TEST_P(Codecs, ASumSaysWhetherItIsFinite) {
  for (const std::size_t length : lengths) {
    if (length == 0) continue;
    std::vector<float> values(length, 1.0f);
    std::vector<float> out(length);
    const WeightedChunk chunk{Codec::fp32, std::as_bytes(std::span(values)), 0.5};
    EXPECT_TRUE(weighted_sum(std::span(&chunk, 1), out));
    for (const std::size_t at : {std::size_t{0}, length / 2, length - 1}) {
      constexpr float infinity = std::numeric_limits<float>::infinity();
      for (const float value : {std::numeric_limits<float>::quiet_NaN(), infinity, -infinity}) {
        values[at] = value;
        EXPECT_FALSE(weighted_sum(std::span(&chunk, 1), out)) << length << ", " << at;
      }
      values[at] = 1;
    }
  }
}

TEST_P(Codecs, MultipliesAndLeavesNothingThatIsNotFinite) {
  for (const std::size_t length : lengths) {
    for (const auto& values : difficult_vectors(length)) {
      std::vector<float> wanted(length);
      for (std::size_t i = 0; i < length; ++i) {
        const float product = values[i] * 3;
        wanted[i] = std::isfinite(product) ? product : 0;
      }
      auto products = values;
      multiply(products, 3);
      ASSERT_TRUE(same_bits(products, wanted)) << length;
    }
  }
}

}  // namespace
}  // namespace moshpit
