// PieceChains: who has asked a donor for each piece of a state, in order. Pure.
//
// A donor refers the next peer that wants a piece to the one before. So a crowd of late peers
// forms a chain in which each uploads one copy, and the donor sends little more than one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <vector>

#include "base/address.hpp"

namespace moshpit {

class PieceChains {
 public:
  // Returns who is before the asker in the piece's chain. Only a host can be asked by the next.
  std::optional<PeerId> join(std::uint32_t piece, const Contact& asker) {
    std::vector<PeerId>& chain = chains_[piece];
    const auto place = std::ranges::find(chain, asker.id);
    const auto before = place == chain.begin() ? std::nullopt : std::optional(*std::prev(place));
    if (place == chain.end() && asker.is_host()) chain.push_back(asker.id);
    return before;
  }

 private:
  std::map<std::uint32_t, std::vector<PeerId>> chains_;
};

}  // namespace moshpit
