#include "transfer/hashed_state.hpp"

#include "base/assert.hpp"
#include "wire/state_pieces.hpp"

namespace moshpit {

HashedState::HashedState(Values values, const std::stop_token& stop) : values_(std::move(values)) {
  MOSHPIT_ASSERT(!values_.empty() && values_.size() <= state_elements_limit);
  const std::uint64_t pieces = StatePieces(values_.size()).count();
  digests_.reserve(pieces);
  for (std::uint64_t i = 0; i < pieces && !stop.stop_requested(); ++i) {
    digests_.push_back(sha256(piece(i)));
  }
}

std::optional<HashedState> HashedState::unless_stopped(Values values, const std::stop_token& stop) {
  HashedState state(std::move(values), stop);
  if (stop.stop_requested()) return std::nullopt;
  return state;
}

ByteView HashedState::piece(std::uint64_t piece) const {
  const StatePieces pieces(values_.size());
  return std::as_bytes(std::span(values_).subspan(pieces.begin(piece), pieces.length(piece)));
}

Digest name_of_state(std::uint64_t step, std::uint64_t elements, std::span<const Digest> digests) {
  return Hasher().add(step).add(elements).add(std::as_bytes(digests)).digest();
}

}  // namespace moshpit
