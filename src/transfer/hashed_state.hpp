// HashedState: the values of a run's state and the digest of each piece in which it travels. Pure.
//
// Hashing takes seconds a gigabyte: it is not for the loop's thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <stop_token>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/hash.hpp"
#include "moshpit/values.hpp"

namespace moshpit {

class HashedState {
 public:
  // Requires: 1 to state_elements_limit values.
  explicit HashedState(Values values) : HashedState(std::move(values), {}) {}
  // The same; nothing if it is stopped meanwhile.
  static std::optional<HashedState> unless_stopped(Values values, const std::stop_token& stop);

  std::uint64_t elements() const { return values_.size(); }
  const std::vector<Digest>& digests() const { return digests_; }
  // Requires: piece < digests().size().
  ByteView piece(std::uint64_t piece) const;

 private:
  HashedState(Values values, const std::stop_token& stop);

  Values values_;
  std::vector<Digest> digests_;
};

// What a state is called: nobody can give other bytes, another step or another length under it.
Digest name_of_state(std::uint64_t step, std::uint64_t elements, std::span<const Digest> digests);

}  // namespace moshpit
