// States of several pieces, and who gives them: what the tests of the download have in common.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/hash.hpp"
#include "moshpit/time.hpp"
#include "transfer/download.hpp"
#include "transfer/hashed_state.hpp"

namespace moshpit {

constexpr Time start = Time{} + std::chrono::seconds(5);

inline PeerId peer(std::uint64_t index) { return PeerId{Hasher().add(index).digest()}; }

// Of a state of so many pieces, but for the last one.
constexpr std::uint64_t piece_bytes(std::uint64_t pieces) {
  return pieces > 16 ? largest_state_piece : smallest_state_piece;
}

// A state of so many pieces, the last one short; `variant` changes the first `changed` of them.
inline std::vector<float> values_of(std::uint64_t pieces, float variant = 0,
                                    std::uint64_t changed = 0) {
  const std::uint64_t length = piece_bytes(pieces) / sizeof(float);
  std::vector<float> values(pieces * length - 5);
  for (std::uint64_t i = 0; i < values.size(); ++i) {
    const std::uint64_t piece = i / length;
    values[i] = static_cast<float>(i % 1000) + static_cast<float>(piece);
    if (piece < changed) values[i] += variant;
  }
  return values;
}

// What a donor gives.
struct Given {
  explicit Given(std::uint64_t step, std::vector<float> values) : content(std::move(values)) {
    offer = {step, content.elements(), name_of_state(step, content.elements(), content.digests())};
  }
  Bytes answer(const Download::Question& question) const {
    if (question.state != offer.state) return {};
    if (!question.piece) return encode(StateManifest{content.digests()});
    return encode_piece(*question.piece, content.piece(*question.piece));
  }
  HashedState content;
  StateOffer offer;
};

inline bool is_of(const RunState& state, const Given& given, const std::vector<float>& values) {
  return state.step == given.offer.step && state.values == values;
}

}  // namespace moshpit
