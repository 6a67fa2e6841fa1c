// HashedState: the values of a run's state and the digest of each piece in which it travels. Pure.
//
// Hashing takes seconds a gigabyte: it is not for the loop's thread.
#pragma once

#include <cstdint>
#include <map>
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
  explicit HashedState(Values values) : HashedState({std::move(values)}, {}, {}) {}
  // The same of parts that follow each other; nothing if it is stopped meanwhile. A piece that lies
  // in the same memory as in the state `before` is not hashed again.
  static std::optional<HashedState> unless_stopped(std::vector<Values> parts,
                                                   const std::optional<HashedState>& before,
                                                   const std::stop_token& stop);

  std::uint64_t elements() const { return elements_; }
  const std::vector<Digest>& digests() const { return digests_; }
  // At most manifest_page of them.
  std::vector<Digest> digests_from(std::uint64_t first) const;
  // Requires: piece < digests().size().
  ByteView piece(std::uint64_t piece) const;
  // To be called after reading a piece, which may lie in a file.
  void done_with(std::uint64_t piece) const;

  // Its parts that lie in main memory, and that the other state does not share.
  std::vector<Values> parts_not_in(const HashedState& other) const;
  std::vector<Values> parts_not_in(std::span<const Values> others) const;
  // Requires: `copy` has the values of `part`, which this state may not have.
  void replace(const Values& part, const Values& copy);

 private:
  HashedState(std::vector<Values> parts, const std::optional<HashedState>& before,
              const std::stop_token& stop);
  void join_piece(std::uint64_t piece);

  std::uint64_t elements_ = 0;
  std::map<std::uint64_t, Values> parts_;   // by their first element
  std::map<std::uint64_t, Values> joined_;  // copies of the pieces that span parts, by number
  std::vector<Digest> digests_;
};

// What a state is called: nobody can give other bytes, another step or another length under it.
Digest name_of_state(std::uint64_t step, std::uint64_t elements, std::span<const Digest> digests);

}  // namespace moshpit
