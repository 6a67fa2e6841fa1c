// PieceChains: who has last asked a donor for each piece of a state. Pure.
//
// A busy donor refers the next peer that wants a piece to that one. So a crowd of late peers forms
// a chain in which each uploads one copy, and the donor sends little more than one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/address.hpp"

namespace moshpit {

class PieceChains {
 public:
  // Returns who is before the asker in the piece's chain. Only a host can be asked by the next.
  std::optional<Contact> join(std::uint32_t piece, const Contact& asker) {
    const auto last = last_.find(piece);
    std::optional<Contact> before;
    if (last != last_.end() && last->second != asker.id) before = askers_.at(last->second);
    if (!asker.is_host()) return before;
    askers_[asker.id] = asker;
    last_[piece] = asker.id;
    return before;
  }

 private:
  std::map<std::uint32_t, PeerId> last_;
  std::map<PeerId, Contact> askers_;
};

}  // namespace moshpit
