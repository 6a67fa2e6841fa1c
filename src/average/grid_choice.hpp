// GridChoice: the grid on which this peer makes a step, its place there, and whether that grid has
// holes. Pure (docs/internals/matchmaking.md).
//
// The rule: while the live peers fit into one group they form one group, whichever grid the run has
// agreed on. That group has one key and as many places as the run allows, so peers that count
// differently still meet, and a joiner needs no resizing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "average/shape_book.hpp"
#include "moshpit/grid.hpp"
#include "moshpit/ids.hpp"

namespace moshpit {

// What a peer knows about a step before it begins.
struct Outlook {
  ShapeBook::Known agreed;  // the shape that the run has agreed on for it
  std::size_t peers = 1;    // as Census::peers()
};

// The most peers that form one group. `largest_group` is 0 on a fixed grid.
inline std::uint32_t group_capacity(const Grid& first, std::uint32_t largest_group) {
  return largest_group > 0 ? largest_group : first.side();
}

class GridChoice {
 public:
  using Known = ShapeBook::Known;

  GridChoice(const Known& first, std::uint32_t largest_group);

  // Gives the keys and the group size. Equal choices are equal pointers.
  Known shape_for(const Outlook& outlook) const;
  // What reports show: the single group of an automatic grid is as large as the run.
  Grid grid_for(const Outlook& outlook) const;

  // --- between steps ---

  // Until its first step begins.
  bool is_newcomer() const { return newcomer_; }
  // The user's choice of a place on the plan's grid, for the first step.
  void name_place(std::optional<std::uint64_t> place) { named_place_ = place; }
  // Nothing if the peer has to look for a free place.
  std::optional<std::uint64_t> place_on(const Known& shape, const PeerId& self) const;
  // The shape on which a place is claimed for the coming step, or null.
  const Known& claimed() const { return claimed_; }
  void claim_on(const Known& shape) { claimed_ = shape; }
  // Whether the key from the last round is valid on the claimed shape.
  bool keeps_key() const { return !newcomer_ && claimed_ == shape_; }

  // --- the step under way, or the last one ---

  // Ends the claim. `rounds`: 0 for one round per dimension. Returns whether to expect holes from
  // now on, or nothing if the experience of the last steps still holds.
  std::optional<bool> step_begins(const Outlook& outlook, std::uint32_t rounds);
  const Known& shape() const { return shape_; }
  Grid grid() const { return grid_for(outlook_); }
  // The most members of a group, without guests.
  std::uint32_t group_size() const;
  std::uint32_t rounds() const { return rounds_; }
  // Whether all live peers have room in the group of this step.
  bool is_one_group() const {
    return shape_ == one_group_ && outlook_.peers <= shape_->grid.side();
  }
  // As Search::everybody.
  std::size_t everybody() const;

  // A round had a group of so many; 1 if the peer was alone.
  void saw_group(std::size_t size);
  bool saw_hole() const { return saw_hole_; }
  // The link to a peer ended at this step. Returns whether that leaves a hole.
  bool lost(const PeerId& peer, std::uint64_t step);

 private:
  bool fits_one_group(std::size_t peers) const;
  std::uint32_t regular_members() const;
  bool has_holes() const;

  Known one_group_;
  bool is_automatic_;
  bool newcomer_ = true;
  std::optional<std::uint64_t> named_place_;
  Known claimed_;
  Outlook outlook_;
  Known shape_;
  std::uint32_t rounds_ = 0;
  bool saw_hole_ = false;
  std::optional<std::uint64_t> lost_at_;  // the step at which a peer was lost last
};

}  // namespace moshpit
