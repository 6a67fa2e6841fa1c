// Holders: whether the peers for which a History keeps anchors may still return. Pure.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "base/flat_map.hpp"
#include "moshpit/ids.hpp"
#include "moshpit/time.hpp"

namespace moshpit {

class Holders {
 public:
  // Each holder has a number, so that a step of hundreds costs one search for each.
  // A leader lists no more peers. Any further ones share the last number.
  using Set = std::bitset<2048>;
  struct Links {
    std::vector<PeerId> linked;    // in ascending order
    std::set<PeerId> silent;       // their links have ended as those of a partition do
    std::set<PeerId> downloading;  // a state that this peer has lent
    bool has_no_line = false;
  };

  // Before add() is called for its attendees.
  void count_step();
  // Returns its number. `attended`: a step, if any.
  std::size_t add(const PeerId& peer, std::uint64_t attended = 0, bool is_relayed = false);
  bool has(const PeerId& peer) const { return all_.contains(peer); }
  bool is_in(const Set& set, const PeerId& peer) const {
    return has(peer) && set[all_.at(peer).number];
  }
  bool lacks_recent_member(std::uint64_t step) const;
  // Returns those that are dead, or could have come for a while and have not.
  Set overdue(const Links& links, std::size_t fragments, Time now);
  Set may_return() const;
  void keep_only(const Set& holders);
  bool empty() const { return all_.empty(); }

  // The anchor that these peers had at that position is dropped, so they can merge no longer.
  void give_up(const Set& peers, std::uint64_t position);
  // Those of the peers that were given up while cut off, with their positions. Each comes once.
  std::map<PeerId, std::uint64_t> take_given_up(std::span<const PeerId> peers);

 private:
  struct Holder {
    std::size_t number = 0;
    bool is_relayed = false;
    bool is_linked = true;
    bool is_cut_off = false;
    std::uint64_t missed = 0;  // steps since it came or was cut off
    Time missing_since{};
    std::uint64_t attended = 0;  // its latest step here
  };

  FlatMap<PeerId, Holder> all_;
  Set numbers_;
  std::map<PeerId, std::uint64_t> given_up_;
};

}  // namespace moshpit
