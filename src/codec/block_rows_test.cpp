#include "codec/block_rows.hpp"

#include <array>
#include <bit>
#include <cmath>
#include <gtest/gtest.h>

#include "base/norms.hpp"
#include "base/random.hpp"

namespace moshpit {
namespace {

class BlockRows : public testing::Test {
 protected:
  static constexpr std::size_t block = Rotation::block;
  static constexpr std::uint32_t seed = 7;
  // They give a tensor of whole rows, an empty one, short rows, and a tensor in several chunks.
  static constexpr std::array<std::size_t, 6> starts{5, 261, 700, 700, 1999, 40'000};
  using Row = std::array<double, block>;

  struct Place {
    std::size_t chunk;
    std::size_t first;
    std::size_t size;
  };

  BlockRows() {
    Random random(1);
    for (std::size_t i = 0; i < values_.size(); ++i) {
      values_[i] = i % 1300 < 990 ? static_cast<float>(random.normal()) : 0;
    }
    for (std::uint32_t i = 0; i < shapes_.size(); ++i) {
      const auto& [tensors, elements] = shapes_[i];
      const auto own = std::span(values_).subspan(tensors.first, elements);
      of_host_.chunks.push_back(pack(tensors, own, Codec::int1, seed + i).value());
      for (const Stretch& one : stretches_of(shapes_[i])) {
        for (std::size_t row = 0; row < one.blocks(); ++row) {
          rows_.push_back({i, tensors.first + one.first + row * block, one.size_of_block(row)});
        }
      }
    }
  }

  static bool bit_of(const RowBits& bits, std::size_t i) {
    return (bits[i / 8] >> i % 8 & std::byte{1}) != std::byte{};
  }
  static double sign_of(const RowBits& bits, std::size_t i) { return bit_of(bits, i) ? -1 : 1; }

  static Row transformed(const Row& row) {
    Row result{};
    for (std::size_t i = 0; i < block; ++i) {
      for (std::size_t j = 0; j < block; ++j) {
        result[i] += std::popcount(i & j) % 2 == 0 ? row[j] : -row[j];
      }
    }
    return result;
  }

  static void append_which(const Row& row, bool (*has_bit)(double), Bytes& bytes) {
    RowBits bits{};
    for (std::size_t i = 0; i < block; ++i) {
      bits[i / 8] |= static_cast<std::byte>(has_bit(row[i])) << i % 8;
    }
    append(bytes, bits);
  }

  std::vector<float> on_host(const Packed& packed) const {
    std::vector<float> values(values_.size());
    for (std::size_t i = 0; i < shapes_.size(); ++i) {
      const auto& [tensors, elements] = shapes_[i];
      EXPECT_TRUE(is_packed(shapes_[i], Codec::int1, packed.chunks[i].bytes.view()));
      add_packed(tensors, {Codec::int1, packed.chunks[i].bytes.view(), 1},
                 std::span(values).subspan(tensors.first, elements));
    }
    return values;
  }

  std::vector<float> values_ = std::vector<float>(110'001);
  std::vector<ChunkShape> shapes_ = chunk_shapes(values_.size(), starts);
  Packed of_host_{values_.size(), {}};
  std::vector<Place> rows_;
};

TEST_F(BlockRows, UnpackToTheHostsValuesAndToZerosInThePadding) {
  const RowsToUnpack rows = rows_to_unpack(shapes_, of_host_, -2);
  const std::vector<float> wanted = on_host(of_host_);
  ASSERT_EQ(rows.scales.size(), rows_.size());
  std::vector<RowBits> zeros(rows_.size());
  for (std::size_t i = 0; i < rows.masked.size(); ++i) {
    zeros.at(static_cast<std::size_t>(rows.masked[i])) = rows.zeros[i];
  }
  for (std::size_t r = 0; r < rows_.size(); ++r) {
    const auto [chunk, first, size] = rows_[r];
    Row row{};
    for (std::size_t i = 0; i < block; ++i) row[i] = sign_of(rows.negative[r], i);
    row = transformed(row);
    for (std::size_t i = 0; i < block; ++i) {
      const double value = row[i] * rows.scales[r] * sign_of(rows.flips[chunk], i);
      ASSERT_EQ(bit_of(zeros[r], i) ? 0 : value, i < size ? -2 * wanted[first + i] : 0) << r;
    }
  }
}

TEST_F(BlockRows, PackAsTheHostDoes) {
  std::vector<float> magnitudes;
  Bytes negative;
  Bytes zeros;
  for (const auto& [chunk, first, size] : rows_) {
    const RowBits flips = flips_of(seed + static_cast<std::uint32_t>(chunk));
    Row row{};
    for (std::size_t i = 0; i < size; ++i) row[i] = values_[first + i] * sign_of(flips, i);
    append_which(
        row, [](double value) { return value == 0; }, zeros);
    row = transformed(row);
    append_which(
        row, [](double value) { return value < 0; }, negative);
    float& sum = magnitudes.emplace_back();
    for (const double value : row) sum += static_cast<float>(std::abs(value));
  }
  const std::vector<float> found = on_host(
      packed_from(shapes_, {magnitudes, negative, zeros}, seed, MagnifiedByChunk(shapes_.size())));
  const std::vector<float> wanted = on_host(of_host_);
  // The order of a sum can round a scale the other way.
  EXPECT_LT(distance_between(found, wanted), 0.001 * norm_of(wanted));
  for (std::size_t i = 0; i < found.size(); ++i) ASSERT_EQ(found[i] == 0, wanted[i] == 0) << i;
}

}  // namespace
}  // namespace moshpit
