#include "transfer/hashed_state.hpp"

#include <algorithm>
#include <iterator>

#include "base/assert.hpp"
#include "base/spill_file.hpp"
#include "wire/state_pieces.hpp"

namespace moshpit {

HashedState::HashedState(std::vector<Values> parts, const std::optional<HashedState>& before,
                         const std::stop_token& stop) {
  for (Values& part : parts) {
    const std::uint64_t begin = std::exchange(elements_, elements_ + part.size());
    if (!part.empty()) parts_[begin] = std::move(part);
  }
  MOSHPIT_ASSERT(elements_ > 0 && elements_ <= state_elements_limit);
  const bool is_comparable = before && before->elements_ == elements_;
  const std::uint64_t pieces = StatePieces(elements_).count();
  digests_.reserve(pieces);
  for (std::uint64_t i = 0; i < pieces && !stop.stop_requested(); ++i) {
    join_piece(i);
    const bool is_known = is_comparable && before->piece(i).data() == piece(i).data();
    digests_.push_back(is_known ? before->digests_[i] : sha256(piece(i)));
    if (!is_known) done_with(i);
  }
}

std::optional<HashedState> HashedState::unless_stopped(std::vector<Values> parts,
                                                       const std::optional<HashedState>& before,
                                                       const std::stop_token& stop) {
  HashedState state(std::move(parts), before, stop);
  if (stop.stop_requested()) return std::nullopt;
  return state;
}

void HashedState::join_piece(std::uint64_t piece) {
  const StatePieces pieces(elements_);
  const std::uint64_t end = pieces.begin(piece) + pieces.length(piece);
  auto part = std::prev(parts_.upper_bound(pieces.begin(piece)));
  if (part->first + part->second.size() >= end) return;
  std::vector<float> joined;
  for (; part != parts_.end() && part->first < end; ++part) {
    const auto& [begin, values] = *part;
    joined.insert(joined.end(), values.begin() + (std::max(begin, pieces.begin(piece)) - begin),
                  values.begin() + std::min<std::uint64_t>(values.size(), end - begin));
  }
  joined_[piece] = std::move(joined);
}

std::vector<Digest> HashedState::digests_from(std::uint64_t first) const {
  const auto rest = std::span(digests_).subspan(std::min<std::uint64_t>(first, digests_.size()));
  const auto page = rest.first(std::min(rest.size(), manifest_page));
  return {page.begin(), page.end()};
}

ByteView HashedState::piece(std::uint64_t piece) const {
  if (const auto joined = joined_.find(piece); joined != joined_.end()) {
    return std::as_bytes(std::span(joined->second));
  }
  const StatePieces pieces(elements_);
  const auto& [begin, values] = *std::prev(parts_.upper_bound(pieces.begin(piece)));
  return std::as_bytes(
      std::span(values).subspan(pieces.begin(piece) - begin, pieces.length(piece)));
}

void HashedState::done_with(std::uint64_t piece) const {
  const StatePieces pieces(elements_);
  const auto& [begin, values] = *std::prev(parts_.upper_bound(pieces.begin(piece)));
  const std::size_t first = pieces.begin(piece) - begin;
  SpillFile::unmap(values.part(first, std::min(pieces.length(piece), values.size() - first)));
}

std::vector<Values> HashedState::parts_not_in(const HashedState& other) const {
  std::vector<Values> others;
  for (const auto& [begin, values] : other.parts_) others.push_back(values);
  return parts_not_in(others);
}

std::vector<Values> HashedState::parts_not_in(std::span<const Values> others) const {
  std::vector<Values> own;
  for (const auto& [begin, values] : parts_) {
    const bool is_shared = std::ranges::count(others, values.data(), &Values::data) > 0;
    if (!is_shared && !SpillFile::holds(values)) own.push_back(values);
  }
  return own;
}

void HashedState::replace(const Values& part, const Values& copy) {
  for (auto& [begin, values] : parts_) {
    if (values.data() == part.data() && values.size() == part.size()) values = copy;
  }
}

Digest name_of_state(std::uint64_t step, std::uint64_t elements, std::span<const Digest> digests) {
  return Hasher().add(step).add(elements).add(std::as_bytes(digests)).digest();
}

}  // namespace moshpit
