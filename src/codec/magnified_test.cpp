#include "codec/magnified.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <gtest/gtest.h>

#include "base/norms.hpp"
#include "base/random.hpp"
#include "codec/packing.hpp"

namespace moshpit {
namespace {

constexpr std::size_t size = 20'000;
constexpr std::array<std::size_t, 1> starts{777};
constexpr ChunkShape shape{{starts, 0}, size};
constexpr Magnified column{5, 100, 200, 3};
constexpr std::array columns{column};

// The column moves little, as a sensitive weight does near its optimum. Each tenth value is zero.
std::vector<float> change(std::uint64_t seed) {
  Random random(seed);
  std::vector<float> values(size);
  for (std::size_t i = 0; i < size; ++i) {
    const double scale = i % column.stride == column.first ? 0.1 : 1;
    values[i] = i < 3000 && i % 10 == 0 ? 0 : static_cast<float>(scale * random.normal());
  }
  return values;
}

std::vector<float> with_column_times(float factor, std::vector<float> values) {
  for (std::size_t i = column.first; i < size; i += column.stride) values[i] *= factor;
  return values;
}

std::vector<float> unpacked(const PackedChunk& chunk) {
  std::vector<float> values(size);
  EXPECT_TRUE(is_packed(shape, chunk.codec, chunk.bytes.view()));
  add_packed(shape.tensors, {chunk.codec, chunk.bytes.view(), 1}, values);
  return values;
}

double error_of_column(std::span<const float> values, std::span<const float> rounded) {
  double error = 0;
  for (std::size_t i = column.first; i < size; i += column.stride)
    error = std::hypot(error, values[i] - rounded[i]);
  return error;
}

TEST(Magnified, ValuesHaveASmallerErrorInEachCodec) {
  const std::vector<float> values = change(1);
  for (const Codec codec : {Codec::int1, Codec::int2, Codec::int4, Codec::int8}) {
    const auto plain = unpacked(pack(shape.tensors, values, codec, 7).value());
    const auto fine = unpacked(pack(shape.tensors, values, codec, 7, columns).value());
    EXPECT_LT(error_of_column(values, fine), error_of_column(values, plain) / 5);
    EXPECT_LT(distance_between(values, fine), 1.05 * distance_between(values, plain));
    EXPECT_EQ(fine[10], 0);
  }
}

TEST(Magnified, AMeanKeepsThemAndHasNoBiasAsItIsRotated) {
  const std::vector<float> values = with_column_times(10, change(2));
  const std::vector<float> rotated = with_column_times(8, values);
  const PackedChunk zeros = packed_zeros({&shape, 1}, Codec::int1).chunks[0];
  const PackedChunk fine = pack(shape.tensors, values, Codec::int8, 7, columns).value();
  const std::array<WeightedChunk, 2> terms{
      {{zeros.codec, zeros.bytes.view(), 2}, {fine.codec, fine.bytes.view(), 1}}};
  for (const Codec codec : {Codec::int1, Codec::int2}) {
    const std::vector<float> mean = unpacked(reduce(shape, terms, {codec, 9}));
    const std::vector<float> plain = unpacked(pack(shape.tensors, values, codec, 9).value());
    EXPECT_LT(error_of_column(values, mean), error_of_column(values, plain) / 2);
    EXPECT_NEAR(quick_dot(rotated, with_column_times(8, mean)) / quick_dot(rotated, rotated), 1,
                0.02);
  }
}

TEST(Magnified, TheyDoNotMakeAChangeLookLarger) {
  const std::vector<float> values = with_column_times(100, change(3));
  const PackedChunk chunk = pack(shape.tensors, values, Codec::int4, 7, columns).value();
  EXPECT_NEAR(packed_squares(shape, chunk.codec, chunk.bytes.view()) / quick_dot(values, values), 1,
              0.5);
}

TEST(Magnified, AChunkListsItsOwnPartOfEach) {
  const std::array all{Magnified{1000, 1, 50, 1}, Magnified{5, 100, 200, 3},
                       Magnified{7, 70'000, 9, 2}, Magnified{1100, 70'000, 9, 4}};
  const std::vector<Magnified> expected{{0, 1, 30, 1}, {80, 1, 1, 4}, {85, 100, 3, 3}};
  EXPECT_EQ(magnified_in_chunk(all, 1020, 300), expected);
  Bytes bytes;
  append_magnified(expected, bytes);
  ByteView rest = bytes;
  EXPECT_EQ(take_magnified(rest, 300), expected);
  EXPECT_TRUE(rest.empty());
}

TEST(Magnified, NearColumnsTakeAByteEach) {
  std::vector<Magnified> list;
  list.reserve(32);
  for (std::size_t i = 0; i < 32; ++i) list.push_back({8 * i, 256, 100, 2});
  Bytes bytes;
  append_magnified(list, bytes);
  EXPECT_LT(bytes.size(), 40);
}

TEST(Magnified, AListThatIsCutOffOrLeavesTheChunkIsRefused) {
  const PackedChunk zeros = packed_zeros({&shape, 1}, Codec::int1).chunks[0];
  const auto is_accepted = [&](Magnified one, std::size_t cut = 0) {
    Bytes bytes(zeros.bytes.view().begin(), zeros.bytes.view().end());
    append_magnified({&one, 1}, bytes);
    return is_packed(shape, Codec::int1, ByteView(bytes).first(bytes.size() - cut));
  };
  EXPECT_TRUE(is_accepted(column));
  for (std::size_t cut = 1; cut < 7; ++cut) EXPECT_FALSE(is_accepted(column, cut));
  EXPECT_FALSE(is_accepted({5, 100, 201, 3}));
  EXPECT_FALSE(is_accepted({size, 1, 1, 3}));
  EXPECT_FALSE(is_accepted({5, 0, 2, 3}));
  EXPECT_FALSE(is_accepted({5, 1, 0, 3}));
}

TEST(Magnified, AListCoversAChunkAtMostTwice) {
  const std::vector<Magnified> thrice(3, {0, 1, size, 1});
  EXPECT_EQ(magnified_in_chunk(thrice, 0, size).size(), 2);
  Bytes bytes;
  append_magnified(thrice, bytes);
  ByteView rest = bytes;
  EXPECT_FALSE(take_magnified(rest, size));
}

TEST(Magnified, AHugeValueStaysFinite) {
  std::vector<float> values = change(4);
  values[column.first] = 3e38F;
  EXPECT_TRUE(pack(shape.tensors, values, Codec::int4, 7, columns));
  values[column.first] = HUGE_VALF;
  EXPECT_FALSE(pack(shape.tensors, values, Codec::int4, 7, columns));
}

TEST(Magnified, AFragmentLooksOnlyAtThoseNearIt) {
  const std::array all{Magnified{0, 10, 5, 1}, Magnified{50, 10, 5, 1}, Magnified{55, 1, 1, 1},
                       Magnified{59, 10, 5, 1}, Magnified{100, 10, 5, 1}};
  EXPECT_TRUE(std::ranges::equal(magnified_near(all, 60, 40), std::span(all).subspan(1, 3)));
  EXPECT_TRUE(magnified_near(all, 200, 40).empty());
}

}  // namespace
}  // namespace moshpit
