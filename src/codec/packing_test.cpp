#include "codec/packing.hpp"

#include <array>
#include <gtest/gtest.h>
#include <numeric>

#include "base/norms.hpp"
#include "test/support/on_every_target.hpp"

namespace moshpit {
namespace {

constexpr std::array packed_codecs{Codec::int1, Codec::int2, Codec::int4, Codec::int8};

std::vector<float> noise(std::size_t size, std::uint64_t seed = 1) {
  Random random(seed);
  std::vector<float> values(size);
  for (float& value : values) value = static_cast<float>(random.normal());
  return values;
}

std::vector<float> unpacked(const PackedChunk& chunk, const ChunkShape& shape) {
  std::vector<float> values(shape.elements);
  EXPECT_TRUE(is_packed(shape, chunk.codec, chunk.bytes.view()));
  add_packed(shape.tensors, {chunk.codec, chunk.bytes.view(), 1}, values);
  return values;
}

PackedChunk packed(std::span<const float> values, Codec codec, ChunkTensors tensors = {}) {
  return pack(tensors, values, codec, 7).value();
}

std::vector<float> round_trip(std::span<const float> values, Codec codec,
                              ChunkTensors tensors = {}) {
  return unpacked(packed(values, codec, tensors), {tensors, values.size()});
}

class Packing : public OnEveryTarget {};

TEST_P(Packing, GivesTheSameBitsAsThePlainestInstructions) {
  const std::vector<float> values = noise(2300);
  const PackedChunk here = packed(values, Codec::int2);
  const std::vector<float> read_here = unpacked(here, {{}, values.size()});
  hwy::SetSupportedTargetsForTest(0);
  hwy::SetSupportedTargetsForTest(hwy::SupportedAndGeneratedTargets().back());
  EXPECT_TRUE(same_bytes(here.bytes.view(), packed(values, Codec::int2).bytes.view()));
  EXPECT_EQ(read_here, round_trip(values, Codec::int2));
}

// Replicas stay identical only if this holds for any values.
TEST_P(Packing, OneBitIsTheSameWithAnyInstructions) {
  constexpr std::size_t size = 2300;
  const auto packed_and_applied = [] {
    Bytes all;
    for (const std::vector<float>& values : difficult_vectors(size)) {
      const PackedChunk chunk = packed(values, Codec::int1);
      std::vector<float> anchor = noise(size);
      std::fill_n(anchor.begin(), size / 2, -0.0F);
      add_packed({}, {chunk.codec, chunk.bytes.view(), 0.3}, anchor);
      append(all, chunk.bytes.view());
      append(all, std::as_bytes(std::span(anchor)));
    }
    return all;
  };
  const Bytes here = packed_and_applied();
  hwy::SetSupportedTargetsForTest(0);
  hwy::SetSupportedTargetsForTest(hwy::SupportedAndGeneratedTargets().back());
  EXPECT_TRUE(same_bytes(here, packed_and_applied()));
}

MOSHPIT_ON_EVERY_TARGET(Packing);

TEST(Pack, LeavesLessThanItWasGivenAtAnyLength) {
  constexpr std::array limits{0.85, 0.6, 0.2, 0.02};
  for (std::size_t i = 0; i < packed_codecs.size(); ++i) {
    for (const std::size_t size : {1, 2, 7, 9, 64, 127, 128, 129, 2048, 2049, 32256}) {
      const std::vector<float> values = noise(size);
      EXPECT_LT(distance_between(round_trip(values, packed_codecs.at(i)), values),
                limits.at(i) * norm_of(values))
          << name_of(packed_codecs.at(i)) << " " << size;
    }
  }
}

TEST(Pack, ALargeValueDoesNotSpoilItsNeighbours) {
  std::vector<float> values = noise(128);
  values[5] = 1000;
  EXPECT_LT(distance_between(round_trip(values, Codec::int1), values), 20);
}

TEST(Pack, ZerosStayZero) {
  std::vector<float> values = noise(5000);
  const auto is_unused = [](std::size_t i) { return i / 48 % 2 == 0 || i == 700 || i > 4000; };
  for (std::size_t i = 0; i < values.size(); ++i) values[i] = is_unused(i) ? 0 : values[i];
  const std::array<std::size_t, 2> starts{77, 2500};
  for (const Codec codec : packed_codecs) {
    const std::vector<float> read = round_trip(values, codec, {starts});
    for (std::size_t i = 0; i < values.size(); ++i) ASSERT_TRUE(!is_unused(i) || read[i] == 0) << i;
    EXPECT_LT(distance_between(read, values), 0.6 * norm_of(values));
  }
}

TEST(Pack, TensorsShareNoScale) {
  std::vector<float> values = noise(200);
  for (float& value : std::span(values).first(100)) value *= 1e6F;
  const std::array<std::size_t, 1> starts{1100};
  const std::vector<float> read = round_trip(values, Codec::int1, {starts, 1000});
  EXPECT_LT(distance_between(std::span(read).last(100), std::span(values).last(100)), 8);
}

TEST(Pack, RefusesWhatIsNotFinite) {
  for (const float bad : {std::numeric_limits<float>::infinity(), std::nanf("")}) {
    std::vector<float> values = noise(300);
    values[290] = bad;
    EXPECT_FALSE(pack({}, values, Codec::int1, 1));
  }
}

TEST(Pack, ForeignBytesAreRefusedOrFinite) {
  std::vector<float> values = noise(300);
  values[1] = values[299] = 0;
  Random random(1);
  int refused = 0;
  for (int trial = 0; trial < 4000; ++trial) {
    const Codec codec = packed_codecs.at(random.below(packed_codecs.size()));
    Bytes bytes = to_bytes(packed(values, codec).bytes.view());
    for (int i = 0; i < 8; ++i) bytes[random.below(bytes.size())] = std::byte{0x7f};
    if (random.chance(0.2)) bytes.resize(random.below(bytes.size() + 40));
    const bool is_sound = is_packed({{}, values.size()}, codec, bytes);
    refused += is_sound ? 0 : 1;
    if (!is_sound) continue;
    ASSERT_TRUE(std::isfinite(norm_of(unpacked({codec, SharedBytes(bytes)}, {{}, values.size()}))));
  }
  EXPECT_GT(refused, 1000);
  EXPECT_LT(refused, 3500);
}

// The sum of 200 reductions of one chunk, as a share of what they were given.
double error_of_many_reductions(std::vector<float>* residual, double noise_kept = 1) {
  constexpr int count = 200;
  const std::vector<float> values = noise(512);
  const PackedChunk given = packed(values, Codec::int8);
  const std::array chunks{WeightedChunk{given.codec, given.bytes.view(), 1}};
  std::vector<float> mean(values.size());
  for (std::uint32_t seed = 0; seed < count; ++seed) {
    const PackedChunk result =
        reduce({{}, values.size()}, chunks, {Codec::int1, seed, residual, {noise_kept}});
    add_packed({}, {result.codec, result.bytes.view(), 1.0 / count}, mean);
  }
  return distance_between(mean, values) / norm_of(values);
}

TEST(Reduce, ItsResidualSendsTheErrorLater) {
  std::vector<float> residual;
  EXPECT_LT(error_of_many_reductions(&residual), 0.02);
}

TEST(Reduce, AResidualWithHalfTheNoiseStillHasNoBias) {
  std::vector<float> residual;
  const double error = error_of_many_reductions(&residual, 0.5);
  EXPECT_GT(error, 0.02);
  EXPECT_LT(error, 0.05);
}

// A part that waited in the residual would come a period late, and the peers would overshoot.
TEST(Reduce, TheFirstMeanHasItsWholeLength) {
  const std::vector<float> values = noise(512);
  const PackedChunk given = packed(values, Codec::int8);
  const std::array chunks{WeightedChunk{given.codec, given.bytes.view(), 1}};
  const ChunkShape shape{{}, values.size()};
  std::vector<float> residual;
  const auto mean = unpacked(reduce(shape, chunks, {Codec::int1, 1, &residual}), shape);
  const double along = std::inner_product(mean.begin(), mean.end(), values.begin(), 0.0);
  EXPECT_NEAR(along / norm_of(values) / norm_of(values), 1, 0.02);
}

TEST(Reduce, MomentumLengthensASteadyMean) {
  const std::vector<float> values = noise(512);
  const PackedChunk given = packed(values, Codec::int8);
  const std::array chunks{WeightedChunk{given.codec, given.bytes.view(), 1}};
  const ChunkShape shape{{}, values.size()};
  const Carry carry{.of_error = 0, .of_sum = 0.1, .of_residual = 0.8};
  std::vector<float> residual;
  PackedChunk mean;
  for (std::uint32_t seed = 0; seed < 100; ++seed) {
    mean = reduce(shape, chunks, {Codec::int8, seed, &residual, carry});
  }
  EXPECT_NEAR(norm_of(unpacked(mean, shape)) / norm_of(values), 2, 0.02);
}

TEST(Reduce, HasNoBiasWithoutAResidual) { EXPECT_LT(error_of_many_reductions(nullptr), 0.08); }

}  // namespace
}  // namespace moshpit
