// StatePieces: how a state is cut to travel. Pure.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/hash.hpp"
#include "wire/envelope.hpp"

namespace moshpit {

// Long enough that a question and a digest each cost nothing beside a piece, short enough to share
// a line with a round.
inline constexpr std::size_t largest_state_piece = 256 * 1024;  // bytes
inline constexpr std::size_t smallest_state_piece = 16 * 1024;

// 1.1 TB, which holds 90 billion parameters with Adam's moments. The digests of its pieces take
// 134 MB.
inline constexpr std::uint64_t state_elements_limit = std::uint64_t{1} << 38;

// The digests in one message. They describe 17 GB.
inline constexpr std::size_t manifest_page = message_limit / sizeof(Digest) / 2;

// All pieces are equally long, a power of two, but for the last one. A small state has short ones,
// so that several donors share it too, and a slow line brings the first one soon.
class StatePieces {
 public:
  // Requires: at most state_elements_limit elements.
  explicit constexpr StatePieces(std::uint64_t elements)
      : elements_(elements),
        length_(std::clamp<std::uint64_t>(std::bit_ceil(elements / 16),
                                          smallest_state_piece / sizeof(float),
                                          largest_state_piece / sizeof(float))) {}

  constexpr std::uint64_t count() const { return (elements_ + length_ - 1) / length_; }
  // Of all but the last one.
  constexpr std::size_t bytes() const { return length_ * sizeof(float); }

  // In elements. Requires: piece < count().
  constexpr std::uint64_t begin(std::uint64_t piece) const { return piece * length_; }
  constexpr std::uint64_t length(std::uint64_t piece) const {
    return std::min(elements_ - begin(piece), length_);
  }

 private:
  std::uint64_t elements_;
  std::uint64_t length_;
};

}  // namespace moshpit
