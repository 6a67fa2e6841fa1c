// Magnified: values that are multiplied by a power of two before their block is rotated, and
// divided by it afterwards. Their rounding error shrinks by that factor, at some cost to the rest
// of the block. A packed chunk (packing.hpp) lists its own, so any peer can read it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "codec/stretches.hpp"

namespace moshpit {

// Evenly spaced values, such as a row or a column of a matrix.
struct Magnified {
  static constexpr std::uint8_t most_bits = 4;

  std::size_t first = 0;
  std::size_t stride = 1;
  std::size_t count = 1;
  std::uint8_t bits = 1;  // the factor is 2^bits; the largest one applies where several meet

  bool operator==(const Magnified&) const = default;
};

// From the first to the last one that has a value in this range.
std::span<const Magnified> magnified_near(std::span<const Magnified> all, std::size_t begin,
                                          std::size_t elements);
// The parts in the chunk that begins at this value, counted from there and in their order. At most
// as many as a chunk can list.
std::vector<Magnified> magnified_in_chunk(std::span<const Magnified> all, std::size_t begin,
                                          std::size_t elements);

// An empty list takes no bytes. Requires: it is a result of magnified_in_chunk().
void append_magnified(std::span<const Magnified> list, Bytes& out);
// Removes the list from the bytes that follow a chunk's values. Nothing if it is malformed.
std::optional<std::vector<Magnified>> take_magnified(ByteView& rest, std::size_t elements);

// The magnified values of one stretch after another.
class Magnifier {
 public:
  struct Value {
    std::size_t place = 0;  // in the stretch
    float factor = 1;
  };

  explicit Magnifier(std::vector<Magnified> list = {}) : list_(std::move(list)) {}

  void go_to(const Stretch& stretch) {
    if (!list_.empty()) find_values(stretch);
  }
  // In ascending order.
  std::span<const Value> values() const { return values_; }
  // Returns the stretch as it is rotated: a copy in `room`, unless none of it is magnified.
  std::span<const float> magnify(std::span<const float> stretch, StretchValues& room) const;

 private:
  void find_values(const Stretch& stretch);

  std::vector<Magnified> list_;
  std::vector<Value> values_;
};

}  // namespace moshpit
